//! Overrides that hide a later change.

use super::*;

const COMMON: &str = "image:\n  repository: web\n  tag: v1\nenv:\n- a\nreplicas: 1\n";

fn owned() -> Setup {
    Setup {
        is_owned: true,
        ..Setup::default()
    }
}

/// A release that reads a common file outside of the folder, and the folder as the branch writer keeps it.
struct Site {
    files: FilesInMemory,
    folder: Folder,
}

impl Site {
    fn new(files: &[(&str, &str)]) -> Self {
        let files = repository(files);
        let (folder, _) = folder_of(&files, &owned());
        Self { files, folder }
    }

    fn with_values_file() -> Self {
        let helm = "    helm:\n      valueFiles: [/common.yaml, /prod/values.yaml]\n";
        Self::new(&[
            ("prod/web.yaml", &[APPLICATION, helm].concat()),
            ("common.yaml", COMMON),
            ("prod/values.yaml", "own: 1\n"),
            CHART,
        ])
    }

    #[track_caller]
    fn edit(&mut self, key: &str, value: Value) -> String {
        let files = write(&mut self.files, &owned(), &[(key, Some(value))]);
        self.text(&files.unwrap()[0])
    }

    fn text(&self, file: &str) -> String {
        let bytes = self.files.bytes(&RepoPath::new(file).unwrap());
        String::from_utf8(bytes.unwrap().to_vec()).unwrap()
    }

    fn commit(&mut self, file: &str, old: &str, new: &str) {
        let text = self.text(file);
        assert!(text.contains(old), "{text}");
        let text = text.replace(old, new).into_bytes();
        self.files.put(&RepoPath::new(file).unwrap(), text);
    }

    /// Returns the lines that each report names, without comments and indentation.
    fn stale(&mut self) -> Vec<String> {
        let (_, policy) = folder_of(&self.files, &owned());
        let tree = self.files.tree();
        manifests::plan(&mut self.folder, tree, &[], &policy, Mode::Inspect, None).unwrap();
        let stale = self.folder.stale_overrides(tree).unwrap();
        let named = stale.iter().map(|stale| {
            let text = self.text(stale.file.as_str());
            let lines = (1..).zip(text.lines());
            let lines = lines.filter(|(at, _)| (stale.first_line..=stale.last_line).contains(at));
            Vec::from_iter(lines.map(|(_, line)| line.split(" #").next().unwrap().trim())).join(" ")
        });
        named.collect()
    }
}

const NONE: [&str; 0] = [];

#[test]
fn an_image_is_reported_until_it_is_chosen_again() {
    let mut site = Site::with_values_file();
    let text = site.edit("image", json!({"tag": "v2"}));
    assert!(
        text.contains("overrides image.tag=v1 in common.yaml"),
        "{text}"
    );
    site.edit("replicas", json!(2));
    site.commit("common.yaml", "replicas: 1", "replicas: 3");
    assert_eq!(site.stale(), NONE);

    site.commit("common.yaml", "v1", "v2");
    assert_eq!(site.stale(), NONE, "the release has caught up");
    site.commit("common.yaml", "v2", "v3");
    assert_eq!(site.stale(), ["image: tag: v2"]);

    site.edit("image", json!({"tag": "v4"}));
    assert_eq!(site.stale(), NONE);
    site.commit("common.yaml", "v3", "v5");
    assert_eq!(site.stale(), ["image: tag: v4"]);
}

#[test]
fn a_copied_list_stays_reported_after_another_edit() {
    let mut site = Site::with_values_file();
    site.edit("env", json!(["a", "b"]));
    assert_eq!(site.stale(), NONE);

    site.commit("common.yaml", "- a", "- c");
    site.edit("env", json!(["a", "d"]));
    assert_eq!(site.stale(), ["env: - a - d"]);

    write(&mut site.files, &owned(), &[("env", None)]).unwrap();
    assert_eq!(site.text("prod/values.yaml"), "own: 1\n");
    assert_eq!(site.stale(), NONE);
}

#[test]
fn a_first_digest_hides_the_tag() {
    let mut site = Site::with_values_file();
    site.edit(
        "image",
        json!({"digest": "sha256:aa", "repository": "other"}),
    );
    site.commit("common.yaml", "v1", "v3");
    assert_eq!(site.stale(), ["digest: sha256:aa"]);
}

#[test]
fn a_first_tag_hides_the_version_of_the_chart() {
    let mut site = Site::with_values_file();
    let chart = RepoPath::new("chart/Chart.yaml").unwrap();
    site.files
        .put(&chart, b"name: web\nappVersion: v1\n".to_vec());
    site.commit("common.yaml", "tag: v1", "tag: ''");
    site.edit("image", json!({"tag": "fix"}));
    assert_eq!(site.stale(), NONE);

    site.commit("chart/Chart.yaml", "v1", "v3");
    assert_eq!(site.stale(), ["image: tag: fix"]);
}

#[test]
fn the_lines_of_several_reports_leave_no_null_behind() {
    let mut site = Site::with_values_file();
    site.edit("image", json!({"repository": "other", "tag": "v2"}));
    site.commit("common.yaml", "v1", "v3");
    site.commit("common.yaml", "repository: web", "repository: shop");
    assert_eq!(site.stale(), ["image: repository: other tag: v2"; 2]);
}

#[test]
fn a_persons_override_is_not_recorded() {
    let mut site = Site::with_values_file();
    site.commit("prod/values.yaml", "own: 1", "image:\n  tag: v2");
    assert_eq!(
        site.edit("image", json!({"tag": "v3"})),
        "image:\n  tag: v3\n"
    );
}

#[test]
fn a_patch_keeps_its_record_through_other_edits() {
    let map = "---\napiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: web\ndata:\n  values.yaml: |\n    image:\n      tag: v1\n";
    for values in [
        "  values:\n    image:\n      tag: v1\n",
        &["  valuesFrom:\n  - {kind: ConfigMap, name: web}\n", map].concat(),
    ] {
        let mut site = Site::new(&[
            ("base/web.yaml", &[RELEASE, values].concat()),
            BASE,
            OVERLAY,
        ]);
        site.edit("image", json!({"tag": "v2"}));
        let patch = site.edit("replicas", json!(2));
        assert_eq!(site.stale(), NONE, "{patch}");

        site.commit("base/web.yaml", "tag: v1", "tag: v3");
        assert_eq!(site.stale(), ["image: tag: v2"], "{patch}");
        let patch = site.edit("image", json!({"tag": "v4"}));
        assert_eq!(site.stale(), NONE, "{patch}");
        site.commit("base/web.yaml", "tag: v3", "tag: v5");
        assert_eq!(site.stale(), ["image: tag: v4"], "{patch}");
    }
}
