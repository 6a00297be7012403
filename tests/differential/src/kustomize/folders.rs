//! Random repositories of layered kustomizations.

use super::archive::Files;
use super::kinds::{KINDS, Kind, NAMES, NAMESPACES, Validity};
use super::written::Written;
use crate::rng::Rng;

/// The folder to build in every one of them.
pub const ROOT: &str = "root";

const KEYS: [&str; 3] = ["a", "team", "app.kubernetes.io/name"];

/// Makes the files of a repository.
pub fn repository(rng: &mut Rng) -> Files {
    let bases = rng.below(4);
    let mut files = Files::new();
    // The folders that no kustomization reads yet, with the objects below them.
    let mut unread: Vec<(String, Vec<ObjectRef>)> = Vec::new();
    // The name of a ConfigMap that a base generates.
    let mut generated = None;
    // From the lowest base up, so that a kustomization knows what is below it.
    for at in (0..=bases).rev() {
        let folder = match at {
            0 => ROOT.to_owned(),
            at => format!("base{at}"),
        };
        let mut made = Kustomization {
            rng,
            folder: &folder,
            files: &mut files,
            entries: Vec::new(),
        };
        let is_root = at == 0;
        let below = if is_root || made.rng.once_in(2) {
            std::mem::take(&mut unread)
        } else {
            Vec::new()
        };
        let (below, objects): (Vec<_>, Vec<_>) = below.into_iter().unzip();
        let mut objects = objects.concat();
        made.bases(&below);
        made.resources(&mut objects, bases == 0);
        made.generators(&mut generated);
        made.component(&objects);
        made.patches(&objects);
        made.entries(&objects);
        made.copies(&objects);
        made.write();
        unread.push((folder, objects));
    }
    files
}

/// The identity by which patches and entries refer to an object.
#[derive(Clone)]
struct ObjectRef {
    kind: Kind,
    name: &'static str,
    namespace: Option<&'static str>,
}

struct Kustomization<'m> {
    rng: &'m mut Rng,
    folder: &'m str,
    files: &'m mut Files,
    entries: Vec<(String, Written)>,
}

impl Kustomization<'_> {
    fn put(&mut self, key: &str, value: Written) {
        let at = self.rng.below(self.entries.len() + 1);
        self.entries.insert(at, (key.to_owned(), value));
    }

    fn file(&mut self, name: &str, content: String) {
        let path = format!("{}/{name}", self.folder);
        self.files.insert(path, content.into_bytes());
    }

    fn bases(&mut self, below: &[String]) {
        let bases = below
            .iter()
            .map(|below| Written::bare(&format!("../{below}")));
        let bases = Written::List(bases.collect());
        self.entries.push(("resources".to_owned(), bases));
    }

    fn resources(&mut self, objects: &mut Vec<ObjectRef>, is_alone: bool) {
        let count = self.rng.below(4) + usize::from(is_alone);
        for at in 0..count {
            let mut text = String::new();
            for document in 0..=self.rng.below(2) {
                if document > 0 {
                    text.push_str("---\n");
                }
                let known = ObjectRef {
                    kind: self.rng.one(&KINDS),
                    name: self.rng.one(&NAMES),
                    namespace: self.rng.once_in(3).then(|| self.rng.one(&NAMESPACES)),
                };
                let mut object = known.kind.object(self.rng, Validity::Valid, known.name);
                place(&mut object, known.namespace);
                text.push_str(&object.yaml());
                objects.push(known);
            }
            let name = format!("{at}.yaml");
            self.file(&name, text);
            if let Some((_, Written::List(resources))) = self.entries.first_mut() {
                resources.push(Written::bare(&name));
            }
        }
    }

    fn generators(&mut self, generated: &mut Option<&'static str>) {
        if !self.rng.once_in(3) {
            return;
        }
        let is_secret = self.rng.once_in(5);
        let merged = generated.filter(|_| self.folder == ROOT && !is_secret);
        // Documents refer to the last two.
        let name = merged.unwrap_or_else(|| self.rng.one(&["made", "config", NAMES[0], NAMES[1]]));
        let mut entry = Written::map([("name", Written::bare(name))]);
        if merged.is_some() {
            entry.set(
                "behavior",
                Written::bare(self.rng.one(&["merge", "replace"])),
            );
        } else if !is_secret {
            *generated = Some(name);
        }
        if self.rng.once_in(2) {
            let items = ["a=1", "b='two'", "c= three "].map(Written::quoted);
            entry.set("literals", Written::List(items.into()));
        }
        if self.rng.once_in(2) {
            self.file("one.env", "D=4\n# five\nF=\"6\"\n".to_owned());
            entry.set("envs", Written::List(vec![Written::bare("one.env")]));
        }
        if self.rng.once_in(2) {
            self.file("file.txt", "some\ntext\n".to_owned());
            entry.set("files", Written::List(vec![Written::bare("key=file.txt")]));
        }
        if self.rng.once_in(3) {
            entry.set("namespace", Written::bare("space"));
        }
        let field = if is_secret {
            "secretGenerator"
        } else {
            "configMapGenerator"
        };
        self.put(field, Written::List(vec![entry]));
        let is_bare = self.rng.once_in(3);
        let mut options = Written::map([(
            "disableNameSuffixHash",
            Written::plain(&is_bare.to_string(), is_bare),
        )]);
        if self.rng.once_in(3) {
            options.set("labels", Written::map([("made", Written::bare("here"))]));
        }
        self.put("generatorOptions", options);
    }

    fn component(&mut self, objects: &[ObjectRef]) {
        if !self.rng.once_in(4) {
            return;
        }
        let folder = format!("{}/part", self.folder);
        let mut component = Kustomization {
            rng: &mut *self.rng,
            folder: &folder,
            files: &mut *self.files,
            entries: vec![("resources".to_owned(), Written::List(Vec::new()))],
        };
        let mut objects = objects.to_vec();
        if component.rng.once_in(3) {
            component.resources(&mut objects, false);
        }
        component.patches(&objects);
        component.entries(&objects);
        component.put("kind", Written::bare("Component"));
        component.write();
        self.put("components", Written::List(vec![Written::bare("part")]));
    }

    /// Returns the entry for a patch in a file, or inline.
    fn patch_entry(&mut self, name: &str, text: String) -> Written {
        if self.rng.once_in(3) {
            // Entries are written two levels deep.
            let lines: String = text.lines().map(|line| format!("\n      {line}")).collect();
            return Written::map([("patch", Written::plain(&format!("|-{lines}"), text))]);
        }
        self.file(name, text);
        Written::map([("path", Written::bare(name))])
    }

    /// Returns the entry of a JSON 6902 patch.
    fn operations(&mut self, name: &str, known: &ObjectRef) -> Written {
        const OPERATIONS: [&str; 5] = [
            "- {op: add, path: /metadata/labels, value: {patched: here}}\n",
            "- op: replace\n  path: /metadata/generateName\n  value: some\n",
            "- op: add\n  path: /extra\n  value:\n    list: [one, two]\n    flag: yes\n- op: add\n  path: /extra/list/-\n  value: three\n",
            "- {op: add, path: /more, value: [1, 2, 3]}\n- {op: remove, path: /more/1}\n- {op: move, from: /more/0, path: /moved}\n",
            "- {op: add, path: /metadata/annotations/a~1b, value: noted}\n",
        ];
        let text: String = (0..=self.rng.below(2))
            .map(|_| self.rng.one(&OPERATIONS))
            .collect();
        let mut entry = self.patch_entry(name, text);
        let target = [("kind", known.kind.kind), ("name", known.name)];
        entry.set(
            "target",
            Written::map(target.map(|(key, value)| (key, Written::bare(value)))),
        );
        entry
    }

    fn patches(&mut self, objects: &[ObjectRef]) {
        let (mut patches, mut merges, mut late) = (Vec::new(), Vec::new(), Vec::new());
        for at in 0..self.rng.below(3) {
            let Some(known) = self.rng.pick(objects).cloned() else {
                return;
            };
            let name = format!("patch{at}.yaml");
            if self.rng.once_in(4) {
                let list = if self.rng.once_in(3) {
                    &mut late
                } else {
                    &mut patches
                };
                list.push(self.operations(&name, &known));
                continue;
            }
            let mut patch = known.kind.patch(self.rng, Validity::Valid, known.name);
            let mut selected = None;
            let is_targeted = self.rng.once_in(3);
            if is_targeted {
                let mut target = Written::map([("kind", Written::bare(known.kind.kind))]);
                if self.rng.once_in(2) {
                    target.set(
                        "name",
                        Written::quoted(self.rng.one(&["one|two", "t.*", "one"])),
                    );
                }
                selected = Some(target);
            } else {
                place(&mut patch, known.namespace);
            }
            let mut text = patch.yaml();
            let other = self.rng.pick(objects).cloned();
            let is_followed = self.rng.once_in(if is_targeted { 50 } else { 4 });
            if let Some(other) = other.filter(|_| is_followed) {
                let mut patch = other.kind.patch(self.rng, Validity::Valid, other.name);
                place(&mut patch, other.namespace);
                text.push_str("---\n");
                text.push_str(&patch.yaml());
            }
            if !is_targeted && self.rng.once_in(5) {
                self.file(&name, text);
                merges.push(Written::bare(&name));
                continue;
            }
            let mut entry = self.patch_entry(&name, text);
            if let Some(target) = selected {
                entry.set("target", target);
            }
            patches.push(entry);
        }
        for (key, list) in [
            ("patches", patches),
            ("patchesStrategicMerge", merges),
            ("patchesJson6902", late),
        ] {
            if !list.is_empty() {
                self.put(key, Written::List(list));
            }
        }
    }

    fn entries(&mut self, objects: &[ObjectRef]) {
        if self.rng.once_in(4) {
            let namespace = self.rng.one(&["space", "new"]);
            self.put("namespace", Written::bare(namespace));
        }
        for (key, texts) in [("namePrefix", ["a-", "b-"]), ("nameSuffix", ["-y", "-z"])] {
            if self.rng.once_in(6) {
                let text = self.rng.one(&texts);
                self.put(key, Written::quoted(text));
            }
        }
        for key in ["commonLabels", "commonAnnotations"] {
            if self.rng.once_in(5) {
                let pairs = self.pairs();
                self.put(key, pairs);
            }
        }
        if self.rng.once_in(3) {
            let labels = (0..=self.rng.below(2)).map(|_| {
                let mut entry = Written::map([("pairs", self.pairs())]);
                let flag = self.rng.one(&["", "includeSelectors", "includeTemplates"]);
                if !flag.is_empty() {
                    entry.set(flag, Written::plain("true", true));
                }
                entry
            });
            let labels = Written::List(labels.collect());
            self.put("labels", labels);
        }
        if self.rng.once_in(2) {
            let images = (0..=self.rng.below(2)).map(|_| self.image());
            let images = Written::List(images.collect());
            self.put("images", images);
        }
        let scaled = objects
            .iter()
            .find(|known| matches!(known.kind.kind, "Deployment" | "StatefulSet"));
        if let Some(known) = scaled
            && self.rng.once_in(2)
        {
            let entry = Written::map([
                ("name", Written::bare(known.name)),
                ("count", Written::number(self.rng.below(4))),
            ]);
            self.put("replicas", Written::List(vec![entry]));
        }
    }

    /// Adds a replacement or a var that copies the name of an object into annotations.
    fn copies(&mut self, objects: &[ObjectRef]) {
        let (Some(source), Some(target)) = (self.rng.pick(objects), self.rng.pick(objects)) else {
            return;
        };
        let mut named = Written::map([
            ("kind", Written::bare(source.kind.kind)),
            ("name", Written::bare(source.name)),
        ]);
        if self.rng.once_in(6) {
            let target = Written::map([
                (
                    "select",
                    Written::map([("kind", Written::bare(target.kind.kind))]),
                ),
                (
                    "fieldPaths",
                    Written::List(vec![Written::bare("metadata.annotations.copied")]),
                ),
                (
                    "options",
                    Written::map([("create", Written::plain("true", true))]),
                ),
            ]);
            let replacement =
                Written::map([("source", named), ("targets", Written::List(vec![target]))]);
            self.put("replacements", Written::List(vec![replacement]));
        } else if self.rng.once_in(5)
            && self
                .entries
                .iter()
                .all(|(key, _)| key != "commonAnnotations")
        {
            let name = self.folder.to_uppercase();
            named.set("version", Written::bare(source.kind.version));
            named.set("group", Written::quoted(source.kind.group));
            let var = Written::map([("name", Written::bare(&name)), ("objref", named)]);
            self.put("vars", Written::List(vec![var]));
            self.put(
                "commonAnnotations",
                Written::map([("used", Written::quoted(&format!("by $({name})")))]),
            );
        }
    }

    fn pairs(&mut self) -> Written {
        let mut pairs = Written::map([]);
        for _ in 0..=self.rng.below(2) {
            let value = Written::bare(self.rng.one(&["x", "z", "text"]));
            pairs.set(self.rng.one(&KEYS), value);
        }
        pairs
    }

    fn image(&mut self) -> Written {
        const DIGEST: &str =
            "sha256:9999999999999999999999999999999999999999999999999999999999999999";
        let names = [
            "web",
            "db",
            "busybox",
            "we.",
            "registry.example.com/team/web",
            "front",
        ];
        let mut entry = Written::map([("name", Written::quoted(self.rng.one(&names)))]);
        if self.rng.once_in(2) {
            entry.set(
                "newName",
                Written::bare(self.rng.one(&["front", "registry.example.com/w"])),
            );
        }
        if self.rng.once_in(2) {
            entry.set(
                "newTag",
                Written::quoted(self.rng.one(&["2", "v3", "latest"])),
            );
        }
        if self.rng.once_in(4) {
            entry.set("digest", Written::bare(DIGEST));
        }
        entry
    }

    fn write(self) {
        let Self {
            folder,
            files,
            entries,
            ..
        } = self;
        let path = format!("{folder}/kustomization.yaml");
        files.insert(path, Written::Map(entries).yaml().into_bytes());
    }
}

/// Gives an object a namespace.
fn place(object: &mut Written, namespace: Option<&str>) {
    let (Some(namespace), Written::Map(fields)) = (namespace, object) else {
        return;
    };
    if let Some((_, metadata)) = fields.iter_mut().find(|(key, _)| key == "metadata") {
        metadata.set("namespace", Written::bare(namespace));
    }
}
