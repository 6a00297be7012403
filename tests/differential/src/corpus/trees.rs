//! File trees modelled on public repositories, generated from a seed by varying the names, line endings, byte order
//! marks and comments of a few templates.

use super::Text;
use crate::rng::Rng;

/// The files that a tree is made of, by name.
type Originals = &'static [(&'static str, &'static str)];

macro_rules! originals {
    ($tree:literal: $($name:literal),+ $(,)?) => {
        &[$((
            concat!($name, ".yaml"),
            include_str!(concat!("../../data/trees/", $tree, "/", $name, ".yaml")),
        )),+]
    };
}

const APPS: Originals = originals!("apps": "deployment", "service", "configmap", "ingress", "autoscaler", "rbac",
    "cronjob", "kustomization");
const RENDERED: Originals = originals!("rendered": "workload", "definition", "list");
const PLATFORM: Originals = originals!("platform": "anchors", "wide", "flow", "mixed-flow", "blocks", "quotes",
    "explicit", "explicit-key", "comments", "nested", "pipeline", "deep");

/// One repository for many applications, a folder each, written with care and comments.
pub fn apps(folders: usize, seed: u64) -> Vec<Text> {
    let tidy = |text: String, _: &mut Rng| text;
    tree("apps", APPS, folders, seed, tidy)
}

/// Output of a templating tool.
pub fn rendered(folders: usize, seed: u64) -> Vec<Text> {
    let tidy = |text: String, _: &mut Rng| text;
    tree("rendered", RENDERED, folders, seed, tidy)
}

/// Files in unusual and inconsistent styles.
pub fn platform(folders: usize, seed: u64) -> Vec<Text> {
    tree("platform", PLATFORM, folders, seed, vary)
}

fn tree(
    name: &str,
    originals: Originals,
    folders: usize,
    seed: u64,
    vary: impl Fn(String, &mut Rng) -> String,
) -> Vec<Text> {
    let mut rng = Rng::new(seed);
    let mut texts = Vec::with_capacity(folders * originals.len());
    for folder in 0..folders {
        let unit = format!(
            "{}-{folder}",
            rng.one(&["cart", "mail", "auth", "search", "pay"])
        );
        for (file, original) in originals {
            let text = original
                .replace("NAME", &unit)
                .replace("TEAM", rng.one(&["red", "blue", "sre"]))
                .replace("NUMBER", &rng.below(60).to_string());
            texts.push(Text {
                name: format!("{name}/{unit}/{file}"),
                bytes: vary(text, &mut rng),
            });
        }
    }
    texts
}

/// Randomly varies comments, line endings and the byte order mark.
fn vary(text: String, rng: &mut Rng) -> String {
    let mut text = match rng.below(4) {
        0 => comments(&text, rng),
        1 => format!("# Copyright\n\n{text}"),
        _ => text,
    };
    if rng.once_in(3) {
        text.truncate(text.trim_end_matches('\n').len());
    }
    if rng.once_in(3) {
        text = text.replace('\n', "\r\n");
    }
    if rng.once_in(4) {
        text.insert(0, '\u{feff}');
    }
    text
}

/// Inserts random comments and blank lines.
fn comments(text: &str, rng: &mut Rng) -> String {
    // Inside a multi-line scalar they would change its value.
    if text.contains(['|', '>', '\\', '%']) || text.contains("  folded") {
        return text.to_owned();
    }
    let mut out = String::new();
    for line in text.lines() {
        let indent = &line[..line.len() - line.trim_start_matches(' ').len()];
        match rng.below(8) {
            0 => out.push('\n'),
            1 => out.push_str(&format!("{indent}# remark {}\n", rng.below(100))),
            _ => {}
        }
        out.push_str(line);
        out.push('\n');
    }
    out
}
