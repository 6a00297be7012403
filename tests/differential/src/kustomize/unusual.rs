//! Folders with one unusual thing: an empty, missing or misspelled value, or YAML that few people write.

use serde_json::{Value, json};

use super::archive::{self, Files};

/// Manifests that every folder may list, and then the folders, which together use each field of a kustomization.
const FOLDERS: &str = include_str!("../../data/unusual/folders.txt");

/// A folder and how it was made.
#[derive(Debug, Clone)]
pub struct Variant {
    /// The file and its change.
    pub title: String,
    /// The files; the folder to build is their root.
    pub files: Files,
}

/// Returns the ordinary folders.
pub fn folders() -> Vec<Variant> {
    let mut parts = FOLDERS.split("\n## ");
    let shared = archive::files(parts.next().unwrap_or_default());
    let folders = parts.filter_map(|part| part.split_once('\n'));
    let folders = folders.map(|(title, text)| {
        let mut files = archive::files(text);
        files.extend(
            shared
                .clone()
                .into_iter()
                .filter(|(path, _)| text.contains(path)),
        );
        Variant {
            title: title.to_owned(),
            files,
        }
    });
    folders.collect()
}

/// Returns every folder that differs from one in one way.
pub fn variants(folder: &Variant) -> Vec<Variant> {
    let mut variants = Vec::new();
    for (path, content) in folder
        .files
        .iter()
        .filter(|(path, _)| path.ends_with(".yaml"))
    {
        let text = String::from_utf8_lossy(content);
        let mut changes = spellings(&text);
        if let Ok([value]) = yaml::values(&text).as_deref() {
            let values = changed_values(value).into_iter();
            changes.extend(values.map(|(title, value)| (title, block_style(&value).into())));
        }
        variants.extend(changes.into_iter().map(|(title, content)| {
            let mut files = folder.files.clone();
            files.insert(path.clone(), content);
            Variant {
                title: format!("{}: {path}: {title}", folder.title),
                files,
            }
        }));
    }
    variants
}

/// Returns the value with one field or item below it changed, in every way.
fn changed_values(value: &Value) -> Vec<(String, Value)> {
    let replacements = |child: &Value| {
        let mut others = vec![
            json!(null),
            json!(""),
            json!([]),
            json!({}),
            json!(7),
            json!(true),
        ];
        others.push(child.get(0).cloned().unwrap_or_else(|| json!([child])));
        let others = others
            .into_iter()
            .map(|other| (format!(" = {other}"), other));
        others.chain(changed_values(child)).collect::<Vec<_>>()
    };
    let mut changed = Vec::new();
    match value {
        Value::Object(fields) => {
            let mut edit = |title: String, gone: &str, added: Option<(String, Value)>| {
                let mut fields = fields.clone();
                fields.remove(gone);
                fields.extend(added);
                changed.push((title, Value::Object(fields)));
            };
            edit(
                " with an unknown key".to_owned(),
                "",
                Some(("extra".to_owned(), json!("x"))),
            );
            for (key, child) in fields {
                edit(format!(".{key} missing"), key, None);
                edit(
                    format!(".{key} in upper case"),
                    key,
                    Some((key.to_uppercase(), child.clone())),
                );
                for (title, other) in replacements(child) {
                    edit(format!(".{key}{title}"), key, Some((key.clone(), other)));
                }
            }
        }
        Value::Array(items) => {
            for (index, child) in items.iter().enumerate() {
                for (title, other) in replacements(child) {
                    let mut value = value.clone();
                    value[index] = other;
                    changed.push((format!("[{index}]{title}"), value));
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
    changed
}

/// Lines to append to a mapping. Those of a manifest land in its last field or beside it.
const ENDINGS: [&str; 27] = [
    "---\n",
    "---\n# nothing\n---\n",
    "--- # more\nnull\n",
    "---\n{}\n",
    "---\n[]\n",
    "---\nnamespace: ignored\n",
    "...\n",
    "...\n---\n",
    "#\ta comment\t\n",
    "namespace: &a first\nnamePrefix: &a second\nnameSuffix: *a\n",
    "namespace: first\nnamespace: second\n",
    "nameSuffix: own\n<<: {nameSuffix: merged}\n",
    "<<: [{nameSuffix: first}, {nameSuffix: second}]\n",
    "commonLabels: &a {a: b}\ncommonAnnotations:\n  <<: *a\n  c: d\n",
    "? nameSuffix\n: explicit\n",
    "nameSuffix:\t\"a\\/b\"\t\n",
    "nameSuffix: !!str 1\n",
    "nameSuffix: ! a\n",
    "nameSuffix: !custom a\n",
    "nameSuffix: !!binary YQ==\n",
    "nameSuffix: >\n  a\n",
    "nameSuffix: 2024-01-01\n",
    "commonAnnotations: {8080: a, true: b}\n",
    "commonAnnotations: {on: a, y: b}\n",
    "commonAnnotations: {a: , b: ~}\n",
    "commonAnnotations: {a: \u{1f600}, b: \"\\U0001F600\"}\n",
    "commonAnnotations: {a: \"x\u{feff}y\"}\n",
];

/// Returns other ways to write a file.
fn spellings(text: &str) -> Vec<(String, Vec<u8>)> {
    let values = yaml::values(text).unwrap_or_default();
    let json = values
        .first()
        .map(|value| format!("{value:#}"))
        .unwrap_or_default();
    let indented: String = text.lines().map(|line| format!("  {line}\n")).collect();
    let list = json!({"apiVersion": "v1", "kind": "List", "items": values});
    let texts = [
        ("CRLF", text.replace('\n', "\r\n")),
        ("no final line break", text.trim_end().to_owned()),
        ("a byte order mark", format!("\u{feff}{text}")),
        ("a directive", format!("%YAML 1.1\n---\n{text}")),
        (
            "a separator first",
            format!("# header\n--- # first\n{text}"),
        ),
        (
            "an empty document first",
            format!("---\n# nothing\n---\n{text}"),
        ),
        ("a tag first", format!("--- !!map\n{text}")),
        ("indented", indented),
        ("JSON with tabs", json.replace("  ", "\t")),
        ("JSON with escaped slashes", json.replace('/', "\\/")),
        ("a List", block_style(&list)),
        ("empty", String::new()),
        ("only a comment", "# nothing\n".to_owned()),
    ];
    let texts = texts.map(|(title, text)| (title.to_owned(), text.into_bytes()));
    let endings = ENDINGS.map(|end| {
        (
            format!("ends in {end:?}"),
            format!("{text}{end}").into_bytes(),
        )
    });
    let utf16 = format!("\u{feff}{text}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    let encodings = [
        ("UTF-16".to_owned(), utf16),
        (
            "Latin-1".to_owned(),
            [b"# \xf6\n", text.as_bytes()].concat(),
        ),
    ];
    texts.into_iter().chain(endings).chain(encodings).collect()
}

/// Writes a value as YAML; anything but a mapping as JSON.
fn block_style(value: &Value) -> String {
    value
        .as_object()
        .map_or_else(|| value.to_string(), yaml::canonical)
}
