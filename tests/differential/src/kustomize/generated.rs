//! Random generators whose inputs contain characters that are special to the parsers.

use kustomize::generator::{GeneratorEntry, GeneratorOptions, Input, Text, file_source};
use kustomize::node::{FileId, Site};

use super::archive::Files;
use crate::rng::Rng;

/// A generator and its inputs.
#[derive(Debug, Clone, Default)]
pub struct Generated {
    /// Items of the form `key=value`.
    pub literals: Vec<String>,
    /// The content of each `envs:` file.
    pub envs: Vec<Vec<u8>>,
    /// Items of `files:`, each with the content of its file.
    pub files: Vec<(String, Vec<u8>)>,
}

/// Fragments that are special in env files, literals or YAML.
const PIECES: [&[u8]; 21] = [
    b"a",
    b"b",
    b"C",
    b"1",
    b"=",
    b"'",
    b"\"",
    b"#",
    b" ",
    b"\t",
    b"\n",
    b"\n",
    b"\r",
    b"\r\n",
    b"\0",
    b"export ",
    b": ",
    b"- ",
    b"\xc2\x85",
    b"\xe2\x80\xa8",
    b"\xef\xbb\xbf",
];

/// Keys for env files.
const ENV_KEYS: [&str; 12] = [
    "A",
    "B",
    "C",
    "D",
    "E",
    "F",
    " G",
    "\tH",
    "",
    "#I",
    "\u{feff}J",
    "export K",
];

/// Items of `files:`.
const SPECS: [&str; 9] = [
    "k",
    "k1=l",
    "dir/m",
    "n.txt=dir/m",
    "o.txt",
    "p=o.txt",
    "q",
    "dir/r",
    "s.txt=q",
];

/// Invalid items of `files:`.
const WRONG_SPECS: [&str; 3] = ["=l", "k=", "a=b=c"];

/// Makes a generator.
pub fn generated(rng: &mut Rng) -> Generated {
    let mut made = Generated::default();
    for _ in 0..rng.below(3) {
        let item = String::from_utf8_lossy(&noise(rng, 6)).into_owned();
        made.literals.push(match rng.below(6) {
            0 if rng.once_in(4) => item,
            _ => format!("{}={item}", rng.one(&["a", "b", "c", "d", "e", "f", "g h"])),
        });
    }
    for _ in 0..rng.below(3) {
        let mut file = Vec::new();
        for _ in 0..rng.below(4) {
            file.extend_from_slice(rng.one(&ENV_KEYS).as_bytes());
            file.push(b'=');
            file.extend_from_slice(&noise(rng, 5));
            file.extend_from_slice(rng.one(&[b"\n".as_slice(), b"\r\n", b"\n\n", b""]));
        }
        made.envs.push(file);
    }
    for _ in 0..rng.below(3) {
        let spec = if rng.once_in(20) {
            rng.one(&WRONG_SPECS)
        } else {
            rng.one(&SPECS)
        };
        made.files.push((spec.to_owned(), noise(rng, 12)));
    }
    made
}

/// Returns a random value.
pub fn value(rng: &mut Rng) -> String {
    String::from_utf8_lossy(&noise(rng, 6)).into_owned()
}

fn noise(rng: &mut Rng, most: usize) -> Vec<u8> {
    let pieces = (0..rng.below(most)).map(|_| {
        // Rare, because invalid UTF-8 fails a whole env file.
        if rng.once_in(60) {
            b"\xff".as_slice()
        } else {
            rng.one(&PIECES)
        }
    });
    pieces.collect::<Vec<_>>().concat()
}

impl Generated {
    /// Returns the folder that has this generator.
    pub fn folder(&self) -> Files {
        let envs: Vec<String> = (0..self.envs.len()).map(|at| format!("{at}.env")).collect();
        let specs: Vec<&str> = self.files.iter().map(|(spec, _)| spec.as_str()).collect();
        let entry = serde_json::json!({
            "name": "it",
            "literals": self.literals,
            "envs": envs,
            "files": specs,
            "options": {"disableNameSuffixHash": true},
        });
        let kustomization = format!("configMapGenerator: [{}]\n", ascii(&entry.to_string()));
        let mut files = Files::from([("kustomization.yaml".to_owned(), kustomization.into())]);
        files.extend(envs.into_iter().zip(self.envs.iter().cloned()));
        for (spec, content) in &self.files {
            if let Ok((_, path)) = file_source(spec) {
                files.insert(path.to_owned(), content.clone());
            }
        }
        files
    }

    /// Returns the parsed entry without its `files:`. Each item has a distinct site.
    pub fn entry(&self) -> GeneratorEntry<'_> {
        let number = |at: usize| u32::try_from(at).expect("because few items are made up");
        let text = |value: &str, at: usize| Text {
            value: value.to_owned(),
            site: Site {
                file: FileId(0),
                at: number(at),
            },
        };
        let literals = self.literals.iter().enumerate();
        let envs = self.envs.iter().enumerate();
        GeneratorEntry {
            site: text("", 0).site,
            name: text("it", 0),
            namespace: None,
            literals: literals.map(|(at, item)| text(item, at)).collect(),
            envs: envs
                .map(|(at, bytes)| Input {
                    spec: text("", 0),
                    file: FileId(number(at) + 1),
                    bytes,
                })
                .collect(),
            files: Vec::new(),
            options: GeneratorOptions::default(),
        }
    }
}

/// Escapes non-ASCII characters, some of which are line breaks in YAML but not in JSON.
fn ascii(json: &str) -> String {
    let escaped = json.chars().map(|char| match char {
        ' '..='~' => char.to_string(),
        other => format!("\\U{:08x}", u32::from(other)),
    });
    escaped.collect()
}
