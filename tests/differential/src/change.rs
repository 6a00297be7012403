//! Random changes of JSON values.

use serde_json::{Map, Value, json};

use crate::rng::Rng;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Change {
    SetWord,
    /// Sets a scalar to one of [`AWKWARD`].
    SetAwkward,
    SetNumber,
    SetBool,
    SetLines,
    DeleteKey,
    AddScalar,
    AddTree,
    AppendItem,
    InsertItem,
    RemoveItem,
    /// Gives an item that is a mapping another mapping.
    ReplaceItem,
    /// Gives a mapping or list a value of any kind.
    ReplaceTree,
    /// Puts the items of a list into another order.
    Reorder,
    /// Does up to eight of the others.
    Several,
}

impl Change {
    /// Every change.
    pub const ALL: [Self; 15] = [
        Self::SetWord,
        Self::SetAwkward,
        Self::SetNumber,
        Self::SetBool,
        Self::SetLines,
        Self::DeleteKey,
        Self::AddScalar,
        Self::AddTree,
        Self::AppendItem,
        Self::InsertItem,
        Self::RemoveItem,
        Self::ReplaceItem,
        Self::ReplaceTree,
        Self::Reorder,
        Self::Several,
    ];

    /// Changes a value at a random place; `None` where it has no such place.
    pub fn apply(self, value: &Value, rng: &mut Rng) -> Option<Value> {
        let mut changed = value.clone();
        if self == Self::Several {
            let single = &Self::ALL[..Self::ALL.len() - 1];
            for _ in 0..2 + rng.below(7) {
                rng.pick(single)?.apply_once(&mut changed, rng);
            }
        } else {
            self.apply_once(&mut changed, rng)?;
        }
        Some(changed)
    }

    fn apply_once(self, root: &mut Value, rng: &mut Rng) -> Option<()> {
        let at = self.place(root, rng)?;
        match self {
            Self::SetWord => *at = word(rng).into(),
            Self::SetAwkward => *at = rng.one(&AWKWARD).into(),
            Self::SetNumber => *at = number(rng),
            Self::SetBool => *at = rng.once_in(2).into(),
            Self::SetLines => *at = rng.one(&LINES).into(),
            Self::DeleteKey => {
                let map = at.as_object_mut()?;
                let keys: Vec<String> = map.keys().cloned().collect();
                map.remove(rng.pick(&keys)?);
            }
            Self::AddScalar => {
                at.as_object_mut()?.insert(key(rng), scalar(rng));
            }
            Self::AddTree => {
                at.as_object_mut()?.insert(key(rng), tree(rng));
            }
            Self::AppendItem => {
                let items = at.as_array_mut()?;
                items.push(like(items.last(), rng));
            }
            Self::InsertItem => {
                let items = at.as_array_mut()?;
                let new = like(items.first(), rng);
                items.insert(rng.below(items.len()), new);
            }
            Self::RemoveItem => {
                let items = at.as_array_mut()?;
                items.remove(rng.below(items.len()));
            }
            Self::ReplaceItem => {
                let items = at.as_array_mut()?;
                let index = rng.below(items.len());
                items[index] = like(Some(&json!({})), rng);
            }
            Self::ReplaceTree => {
                *at = match rng.below(4) {
                    0 => json!({}),
                    1 => scalar(rng),
                    _ => tree(rng),
                };
            }
            Self::Reorder => {
                let items = at.as_array_mut()?;
                let middle = 1 + rng.below(items.len() - 1);
                items.rotate_left(middle);
            }
            Self::Several => return None,
        }
        Some(())
    }

    /// Finds a random place where the change can be made.
    fn place<'a>(self, root: &'a mut Value, rng: &mut Rng) -> Option<&'a mut Value> {
        let mut found = Vec::new();
        collect(root, &mut String::new(), &mut |pointer, value| {
            if self.fits(pointer, value) {
                found.push(pointer.to_owned());
            }
        });
        root.pointer_mut(rng.pick(&found)?)
    }

    fn fits(self, pointer: &str, value: &Value) -> bool {
        match self {
            Self::SetWord | Self::SetAwkward | Self::SetNumber | Self::SetBool | Self::SetLines => {
                !value.is_object() && !value.is_array() && !pointer.is_empty()
            }
            Self::DeleteKey => value.as_object().is_some_and(|map| !map.is_empty()),
            Self::AddScalar | Self::AddTree => value.is_object(),
            Self::AppendItem => value.is_array(),
            Self::InsertItem | Self::RemoveItem => {
                value.as_array().is_some_and(|items| !items.is_empty())
            }
            Self::ReplaceItem => value
                .as_array()
                .is_some_and(|items| !items.is_empty() && items.iter().all(Value::is_object)),
            Self::ReplaceTree => (value.is_object() || value.is_array()) && !pointer.is_empty(),
            Self::Reorder => value.as_array().is_some_and(|items| items.len() > 1),
            Self::Several => false,
        }
    }
}

/// Visits every value with its JSON pointer.
fn collect(value: &Value, pointer: &mut String, see: &mut impl FnMut(&str, &Value)) {
    see(pointer, value);
    let length = pointer.len();
    let mut below = |step: &str, value: &Value| {
        pointer.push('/');
        pointer.push_str(step);
        collect(value, pointer, see);
        pointer.truncate(length);
    };
    match value {
        Value::Object(map) => map
            .iter()
            .for_each(|(key, value)| below(&key.replace('~', "~0").replace('/', "~1"), value)),
        Value::Array(items) => items
            .iter()
            .enumerate()
            .for_each(|(index, value)| below(&index.to_string(), value)),
        _ => {}
    }
}

/// Returns a small random value.
pub fn any(rng: &mut Rng) -> Value {
    if rng.once_in(2) {
        scalar(rng)
    } else {
        tree(rng)
    }
}

/// Returns a random mapping.
pub fn object(rng: &mut Rng) -> Map<String, Value> {
    (0..1 + rng.below(5))
        .map(|_| (key(rng), any(rng)))
        .collect()
}

fn word(rng: &mut Rng) -> String {
    let stem = rng.one(&[
        "app",
        "web",
        "nginx:1.25",
        "v2",
        "team-a",
        "quay.io/x/y@sha256:0a",
    ]);
    format!("{stem}-{}", rng.below(1000))
}

fn number(rng: &mut Rng) -> Value {
    match rng.below(8) {
        0 => json!(0),
        1 => json!(-17),
        2 => json!(i64::MAX),
        3 => json!(u64::MAX),
        4 => json!(0.5),
        5 => json!(1e21),
        6 => json!(-1.25e-7),
        _ => json!(rng.below(100_000)),
    }
}

fn scalar(rng: &mut Rng) -> Value {
    match rng.below(6) {
        0 => number(rng),
        1 => rng.once_in(2).into(),
        2 => rng.one(&AWKWARD).into(),
        3 => rng.one(&LINES).into(),
        4 if rng.once_in(3) => Value::Null,
        _ => word(rng).into(),
    }
}

fn tree(rng: &mut Rng) -> Value {
    match rng.below(7) {
        0 => json!({ key(rng): scalar(rng) }),
        1 => json!({ "x": { key(rng): [scalar(rng), scalar(rng)] }, "y": scalar(rng) }),
        2 => json!([scalar(rng), scalar(rng), scalar(rng)]),
        3 => json!([{ "name": word(rng), "value": scalar(rng) }, { "name": word(rng) }]),
        4 => json!([[scalar(rng)], [], { key(rng): {} }]),
        5 => json!([]),
        _ => json!({ key(rng): { key(rng): { key(rng): scalar(rng) } } }),
    }
}

fn key(rng: &mut Rng) -> String {
    if rng.once_in(4) {
        return rng.one(&AWKWARD).to_owned();
    }
    let stem = rng.one(&["added", "app.kubernetes.io/x", "zz", "aa", "Mm"]);
    format!("{stem}{}", rng.below(50))
}

/// Returns a new item of the kind that a list holds.
fn like(item: Option<&Value>, rng: &mut Rng) -> Value {
    match item {
        Some(Value::Object(map)) => {
            let mut new: Map<String, Value> = map
                .iter()
                .filter(|_| rng.once_in(2))
                .map(|(k, v)| (k.clone(), v.clone()))
                .collect();
            new.insert("name".to_owned(), word(rng).into());
            new.insert(key(rng), any(rng));
            Value::Object(new)
        }
        Some(Value::Array(_)) => json!([scalar(rng)]),
        Some(_) => scalar(rng),
        None => any(rng),
    }
}

/// Strings that look like another YAML type or contain YAML syntax.
pub const AWKWARD: [&str; 76] = [
    "on",
    "off",
    "no",
    "No",
    "y",
    "N",
    "yes",
    "true",
    "TRUE",
    "false",
    "null",
    "~",
    "",
    " ",
    "0644",
    "0o17",
    "0x1F",
    "0b11",
    "1_000",
    "1e3",
    "1E400",
    "-0",
    "+5",
    ".5",
    "5.",
    ".inf",
    "-.INF",
    ".nan",
    "12:30:45",
    "1:30",
    "190:20:30.15",
    "2024-01-01",
    "2001-12-14T21:59:43.10Z",
    "=",
    "<<",
    "a: b",
    "a:",
    "b #c",
    "b#c",
    " x",
    "x ",
    "- a",
    "-",
    "---",
    "--- x",
    "...",
    "?",
    "? q",
    ":",
    ": c",
    "it's",
    "say \"hi\"",
    "back\\slash",
    "[x]",
    "[x, y]",
    "{y}",
    "{",
    "*z",
    "&z",
    "!t",
    "!!int 3",
    "%d",
    "%YAML 1.2",
    "@at",
    "`tick`",
    "|",
    ">",
    "|-",
    "a\tb",
    "\t",
    "a, b",
    "#",
    "#x",
    "😀",
    "\u{feff}x",
    "caf\u{e9} \u{2028} \u{85}",
];

/// Multi-line strings.
pub const LINES: [&str; 14] = [
    "one\ntwo\n",
    "one\ntwo",
    "a\n\nb\n",
    "a\n\n",
    "\n",
    "\na\n",
    "  lead\nx\n",
    "trail \nx\n",
    "\ttab\nx\n",
    "#!/bin/sh\nset -e\n# not a comment\necho \"$1\" | sed 's/a: b/c/'\n",
    "key: value\nlist:\n- a\n",
    "---\n...\n",
    "a\r\nb\r\n",
    "\u{1F600} ok\n\u{e9}\n",
];
