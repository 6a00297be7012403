//! Every standard YAML tag on every kind of node.

/// The types of YAML 1.1 and 1.2, the non-specific tag, and the verbatim form.
const TAGS: [&str; 18] = [
    "!!binary",
    "!!bool",
    "!!float",
    "!!int",
    "!!map",
    "!!merge",
    "!!null",
    "!!omap",
    "!!pairs",
    "!!seq",
    "!!set",
    "!!str",
    "!!timestamp",
    "!!value",
    "!!yaml",
    "!",
    "!<tag:yaml.org,2002:merge>",
    "!<tag:yaml.org,2002:int>",
];

#[rustfmt::skip]
const VALUES: [&str; 17] = [
    "", "~", "5", "'5'", "0x1F", "1.5", "yes", "true", "text", "aGk=", "/w==", "2001-12-14", "=", "<<",
    "{a: 1}", "{a: null, b: null}", "[{a: 1}, {b: 2}]",
];

const KEYS: [&str; 6] = ["<<", "'<<'", "5", "yes", "text", "aGk="];

/// Returns block mappings with the key `plain`, and with a tag on another key or its value.
pub fn mappings() -> Vec<String> {
    let mut mappings = Vec::new();
    for tag in TAGS {
        mappings.extend(VALUES.map(|value| format!("tagged: {tag} {value}\nplain: one\n")));
        mappings.extend(KEYS.map(|key| format!("{tag} {key}: {{merged: 1}}\nplain: one\n")));
    }
    mappings
}

/// Returns a mapping as the value of a key.
pub fn below(key: &str, mapping: &str) -> String {
    let lines = mapping.lines().map(|line| format!("  {line}\n"));
    format!("{key}:\n{}", String::from_iter(lines))
}
