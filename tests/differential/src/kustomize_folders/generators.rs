//! Changes to generated ConfigMaps are written to the generator's inputs.

use serde_json::{Map, Value, json};

use super::Rule;
use super::builder::{BASE, CaseBuilder};
use super::case::{Case, Expect, Supplier};
use crate::change::AWKWARD;
use crate::plain_folders::objects::{Kind, TEAM, sentence, word};
use crate::rng::Rng;

const REFUSED: Expect = Expect::Refused(None);

pub fn rules() -> Vec<Rule> {
    vec![
        Rule::new("CG-1", "a value of a file is the whole file", |rng| {
            valued(rng, Source::File, content)
        }),
        Rule::new("CG-2", "a value of a line is edited in the line", |rng| {
            valued(rng, Source::Line, one_line)
        }),
        Rule::new(
            "CG-3",
            "a value of a literal is edited in the item",
            |rng| valued(rng, Source::Literal, one_line),
        ),
        Rule::new(
            "CG-4",
            "a removed key removes its env line or literal",
            |rng| {
                let source = rng.one(&[Source::Line, Source::Literal]);
                removed(rng, source)
            },
        ),
        Rule::new("CG-5", "removing a file's key is refused", |rng| {
            removed(rng, Source::File)
        }),
        Rule::new("CG-6", "a new key is added to the only env file", |rng| {
            added(rng, 1, true, Expect::Written(Supplier::EnvLine))
        }),
        Rule::new(
            "CG-7",
            "a new key is a new literal without an env file",
            |rng| added(rng, 0, true, Expect::Written(Supplier::Literal)),
        ),
        Rule::new(
            "CG-8",
            "a new key without a single place is refused",
            |rng| match rng.once_in(2) {
                true => added(rng, 2, true, REFUSED),
                false => added(rng, 0, false, REFUSED),
            },
        ),
        Rule::new(
            "CG-9",
            "binary data, labels and annotations are refused",
            outside_data,
        ),
        Rule::new("CG-10", "a generator of a base is refused", in_base),
        Rule::new("CG-13", "unrepresentable values are refused", |rng| {
            let source = rng.one(&[Source::Line, Source::Literal, Source::File]);
            awkward(rng, source)
        }),
        Rule::new(
            "CG-14",
            "a file that two generators read changes for both or for none",
            shared_file,
        ),
    ]
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Literal,
    Line,
    File,
}

impl Source {
    fn supplier(self) -> Supplier {
        match self {
            Self::Literal => Supplier::Literal,
            Self::Line => Supplier::EnvLine,
            Self::File => Supplier::Content,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Generator {
    pub(super) name: String,
    /// Each key with its source and its file.
    keys: Vec<(String, Source, String)>,
}

impl Generator {
    /// Returns the files that it reads.
    pub(super) fn inputs(&self) -> impl Iterator<Item = &str> {
        let keys = self.keys.iter();
        keys.filter(|(_, source, _)| *source != Source::Literal)
            .map(|(.., path)| path.as_str())
    }
}

fn one_line(rng: &mut Rng) -> Value {
    match rng.below(4) {
        0 => sentence(rng).into(),
        1 => format!("{}={}", word(rng), word(rng)).into(),
        2 => rng.below(100_000).to_string().into(),
        _ => word(rng).into(),
    }
}

fn content(rng: &mut Rng) -> Value {
    match rng.below(4) {
        0 => sentence(rng).into(),
        1 => format!("first: {}\n\nsecond: line\n", rng.below(1000)).into(),
        2 => format!("[section]\nkey = '{}'  # kept\n\tend", word(rng)).into(),
        _ => word(rng).into(),
    }
}

/// Adds a generator with `envs` env files, and optionally literals and files.
pub(super) fn generator(
    builder: &mut CaseBuilder<'_>,
    folder: &str,
    envs: usize,
    with_literals: bool,
    with_files: bool,
) -> Generator {
    let mut made = Generator {
        name: builder.name("settings"),
        keys: Vec::new(),
    };
    let mut entry = Map::new();
    entry.insert("name".to_owned(), made.name.as_str().into());
    let in_entry = builder.rng.once_in(2);
    let options = json!({"disableNameSuffixHash": true});
    match in_entry {
        true => drop(entry.insert("options".to_owned(), options)),
        false => builder.set(folder, "generatorOptions", options),
    }
    // Without a namespace the generated object would match no live object.
    if !builder.root_gives_namespace() || builder.rng.once_in(3) {
        entry.insert("namespace".to_owned(), TEAM.into());
    }
    let path = builder.kustomization(folder);
    if with_literals {
        let mut items = Vec::new();
        for _ in 0..2 + builder.rng.below(3) {
            let key = builder.name("literal");
            items.push(json!(literal(&key, builder.rng)));
            made.keys.push((key, Source::Literal, path.clone()));
        }
        entry.insert("literals".to_owned(), items.into());
    }
    let mut names = Vec::new();
    for _ in 0..envs {
        let name = format!("{}.env", builder.name("lines"));
        let path = format!("{folder}/{name}");
        let mut keys = Vec::new();
        for _ in 0..2 + builder.rng.below(3) {
            let key = builder.name("LINE");
            made.keys.push((key.clone(), Source::Line, path.clone()));
            keys.push(key);
        }
        let text = lines(&keys, builder.rng);
        builder.file(&path, &text);
        names.push(name);
    }
    if !names.is_empty() {
        entry.insert("envs".to_owned(), names.into());
    }
    if with_files {
        let mut items = Vec::new();
        for _ in 0..1 + builder.rng.below(2) {
            let name = format!("{}.txt", builder.name("content"));
            let path = format!("{folder}/conf/{name}");
            let content = content(builder.rng);
            builder.file(&path, content.as_str().unwrap_or_default());
            let key = match builder.rng.once_in(2) {
                true => name.clone(),
                false => builder.name("key"),
            };
            let item = match key == name {
                true => format!("conf/{name}"),
                false => format!("{key}=conf/{name}"),
            };
            items.push(json!(item));
            made.keys.push((key, Source::File, path));
        }
        entry.insert("files".to_owned(), items.into());
    }
    builder.entry(folder, "configMapGenerator", entry.into());
    made
}

fn literal(key: &str, rng: &mut Rng) -> String {
    let value = word(rng);
    match rng.below(4) {
        0 => format!("{key}='{value}'"),
        1 => format!("{key}=\"{value}\""),
        _ => format!("{key}={value}"),
    }
}

/// Writes an env file with random comments, blank lines and line endings.
fn lines(keys: &[String], rng: &mut Rng) -> String {
    let mut text = String::new();
    for key in keys {
        if rng.once_in(4) {
            text.push_str(&format!("# of {key}\n"));
        }
        if rng.once_in(6) {
            text.push('\n');
        }
        let value = one_line(rng);
        let value = value.as_str().unwrap_or_default();
        text.push_str(&format!("{key}={value}\n"));
    }
    if rng.once_in(5) {
        text.truncate(text.trim_end().len());
    }
    match rng.once_in(6) {
        true => text.replace('\n', "\r\n"),
        false => text,
    }
}

/// A generator with every source.
fn whole(builder: &mut CaseBuilder<'_>) -> Generator {
    let home = builder.home.clone();
    generator(builder, &home, 1, true, true)
}

fn with_data(was: &Value, change: impl FnOnce(&mut Map<String, Value>)) -> Value {
    let mut is = was.clone();
    if let Some(data) = is["data"].as_object_mut() {
        change(data);
    }
    is
}

/// Some generators, and new values of their keys.
fn valued(rng: &mut Rng, source: Source, value: fn(&mut Rng) -> Value) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<Generator> = (0..count).map(|_| whole(&mut builder)).collect();
    let mut case = builder.finish()?;
    for generator in made {
        let was = case.rendered(Kind::ConfigMap, &generator.name);
        let keys = generator.keys.iter().filter(|(_, of, _)| *of == source);
        let mut is = was.clone();
        for (key, _, path) in keys {
            if rng.once_in(2) {
                is["data"][key.as_str()] = value(rng);
                case.may_edit(path);
            }
        }
        if is != was {
            case.update(&was, is, Expect::Written(source.supplier()), rng);
        }
    }
    (!case.events.is_empty()).then_some(case)
}

fn removed(rng: &mut Rng, source: Source) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<Generator> = (0..count).map(|_| whole(&mut builder)).collect();
    let mut case = builder.finish()?;
    let expect = match source {
        Source::File => REFUSED,
        Source::Literal | Source::Line => Expect::Written(source.supplier()),
    };
    for generator in made {
        let was = case.rendered(Kind::ConfigMap, &generator.name);
        let mut keys: Vec<_> = generator
            .keys
            .iter()
            .filter(|(_, of, _)| *of == source)
            .collect();
        keys.truncate(1 + rng.below(2));
        let is = with_data(&was, |data| {
            keys.iter().for_each(|(key, ..)| drop(data.remove(key)));
        });
        keys.iter().for_each(|(.., path)| case.may_edit(path));
        case.update(&was, is, expect, rng);
    }
    Some(case)
}

fn added(rng: &mut Rng, envs: usize, with_literals: bool, expect: Expect) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let home = builder.home.clone();
    let count = builder.many();
    let made: Vec<Generator> = (0..count)
        .map(|_| {
            let with_files = !with_literals || builder.rng.once_in(2);
            generator(&mut builder, &home, envs, with_literals, with_files)
        })
        .collect();
    let mut case = builder.finish()?;
    for generator in made {
        let was = case.rendered(Kind::ConfigMap, &generator.name);
        let new: Vec<(String, Value)> = (0..1 + rng.below(2))
            .map(|_| (format!("NEW_{}", rng.below(1000)), one_line(rng)))
            .collect();
        let is = with_data(&was, |data| data.extend(new));
        let source = if envs == 1 {
            Source::Line
        } else {
            Source::Literal
        };
        let of_source = generator.keys.iter().find(|(_, of, _)| *of == source);
        if let Some((.., path)) = of_source {
            case.may_edit(path);
        }
        case.update(&was, is, expect, rng);
    }
    Some(case)
}

fn outside_data(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<Generator> = (0..count).map(|_| whole(&mut builder)).collect();
    let mut case = builder.finish()?;
    for generator in made {
        let was = case.rendered(Kind::ConfigMap, &generator.name);
        let mut is = was.clone();
        match rng.below(3) {
            0 => is["binaryData"] = json!({"bytes": "AAEC"}),
            1 => is["metadata"]["labels"]["example.com/new"] = word(rng).into(),
            _ => is["metadata"]["annotations"]["example.com/new"] = sentence(rng).into(),
        }
        case.update(&was, is, REFUSED, rng);
    }
    Some(case)
}

fn in_base(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::overlay(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<Generator> = (0..count)
        .map(|_| generator(&mut builder, BASE, 1, true, true))
        .collect();
    let mut case = builder.finish()?;
    for generator in made {
        let was = case.rendered(Kind::ConfigMap, &generator.name);
        let (key, ..) = rng.pick(&generator.keys)?.clone();
        let new = one_line(rng);
        let is = with_data(&was, |data| drop(data.insert(key, new)));
        (is != was).then(|| case.update(&was, is, REFUSED, rng))?;
    }
    Some(case)
}

/// Values that a generator input may be unable to represent.
fn awkward(rng: &mut Rng, source: Source) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let count = builder.many();
    let made: Vec<Generator> = (0..count).map(|_| whole(&mut builder)).collect();
    let mut case = builder.finish()?;
    for generator in made {
        let was = case.rendered(Kind::ConfigMap, &generator.name);
        let keys: Vec<_> = generator
            .keys
            .iter()
            .filter(|(_, of, _)| *of == source)
            .collect();
        let (key, _, path) = (*rng.pick(&keys)?).clone();
        const ODD: [&str; 8] = [
            "two\nlines",
            "'quoted'",
            "\"quoted\"",
            " led by a blank",
            "trailing ",
            "tab\t",
            "a\rb",
            "",
        ];
        let new = match rng.below(3) {
            0 => rng.one(&AWKWARD).to_owned(),
            _ => rng.one(&ODD).to_owned(),
        };
        let is = with_data(&was, |data| drop(data.insert(key, new.into())));
        case.may_edit(&path);
        if is != was {
            case.update(&was, is, Expect::WrittenOrRefused(source.supplier()), rng);
        }
    }
    (!case.events.is_empty()).then_some(case)
}

fn shared_file(rng: &mut Rng) -> Option<Case> {
    let mut builder = CaseBuilder::new(rng);
    builder.unrelated_files();
    let home = builder.home.clone();
    let text = content(builder.rng);
    let path = format!("{home}/shared.txt");
    builder.file(&path, text.as_str().unwrap_or_default());
    let mut names = Vec::new();
    for _ in 0..2 {
        let name = builder.name("settings");
        let entry = json!({
            "name": name, "namespace": TEAM, "files": ["key=shared.txt"],
            "options": {"disableNameSuffixHash": true},
        });
        builder.entry(&home, "configMapGenerator", entry);
        names.push(name);
    }
    let mut case = builder.finish()?;
    case.may_edit(&path);
    let new = content(rng);
    let (count, expect) = match rng.once_in(2) {
        true => (2, Expect::Written(Supplier::Content)),
        false => (1, REFUSED),
    };
    for name in &names[..count] {
        let was = case.rendered(Kind::ConfigMap, name);
        let is = with_data(&was, |data| {
            drop(data.insert("key".to_owned(), new.clone()));
        });
        (is != was).then(|| case.update(&was, is, expect, rng))?;
    }
    Some(case)
}
