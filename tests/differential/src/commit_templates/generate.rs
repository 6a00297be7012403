//! Random templates. Most are valid and some are corrupted on purpose.

use crate::rng::Rng;

/// Template tokens, for corruption and fuzzing.
pub const PIECES: [&str; 64] = [
    "{{",
    "}}",
    "{{- ",
    " -}}",
    "{{/*",
    "*/}}",
    " ",
    "\n",
    "\t",
    "text",
    "|",
    "(",
    ")",
    ":=",
    "=",
    ",",
    ".",
    "$",
    "$x",
    "$i",
    ".Author",
    ".Count",
    ".Resources",
    ".Operations",
    ".Labels",
    ".Name",
    ".Kind",
    ".Label",
    ".LabelValues",
    ".LabelValue",
    ".Nothing",
    "if ",
    "else",
    "end",
    "range ",
    "with ",
    "eq ",
    "ne ",
    "lt ",
    "and ",
    "or ",
    "not ",
    "len ",
    "index ",
    "slice ",
    "print ",
    "printf ",
    "println ",
    "\"team\"",
    "\"%s\"",
    "\"%d\"",
    "`raw`",
    "0",
    "1",
    "-2",
    "true",
    "false",
    "nil",
    "html ",
    "break",
    "define ",
    "\"\\n\"",
    "'c'",
    "é",
];

/// The template scope at the position being generated.
#[derive(Clone)]
struct Scope {
    /// The type of `.`.
    dot: Kind,
    /// Declared variables and their types.
    variables: Vec<(String, Kind)>,
    depth: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Commit,
    Resource,
    Text,
    Number,
    Bool,
    List,
    Map,
}

/// Makes the source of a template.
pub fn source(rng: &mut Rng) -> String {
    let mut scope = Scope {
        dot: Kind::Commit,
        variables: Vec::new(),
        depth: 0,
    };
    let mut source = nodes(rng, &mut scope);
    for _ in 0..rng.below(12).saturating_sub(9) {
        corrupt(rng, &mut source);
    }
    source
}

/// Inserts a random token or removes a character.
fn corrupt(rng: &mut Rng, source: &mut String) {
    let places: Vec<usize> = source.char_indices().map(|(at, _)| at).collect();
    let Some(at) = rng.pick(&places).copied() else {
        return;
    };
    if rng.once_in(2) {
        source.insert_str(at, rng.one(&PIECES));
    } else {
        source.remove(at);
    }
}

fn nodes(rng: &mut Rng, scope: &mut Scope) -> String {
    let known = scope.variables.len();
    let mut text = String::new();
    for _ in 0..1 + rng.below(3) {
        text.push_str(&node(rng, scope));
    }
    scope.variables.truncate(known);
    text
}

fn node(rng: &mut Rng, scope: &mut Scope) -> String {
    let choice = rng.below(if scope.depth < 3 { 10 } else { 5 });
    match choice {
        0 => rng
            .one(&["chore: ", " x ", "\n\n", "- ", "{ }", "é ", "  ", "}}"])
            .to_owned(),
        1..=3 => {
            let kind = kind(rng);
            let value = value(rng, scope, kind);
            action(rng, &value)
        }
        4 => variable(rng, scope),
        5 => comment(rng),
        6 | 7 => condition(rng, scope),
        _ => range(rng, scope),
    }
}

/// Puts braces around the inside of an action.
fn action(rng: &mut Rng, inside: &str) -> String {
    let open = rng.one(&["{{", "{{", "{{ ", "{{- ", "{{-\n"]);
    let close = rng.one(&["}}", "}}", " }}", " -}}", "\n-}}"]);
    format!("{open}{inside}{close}")
}

fn comment(rng: &mut Rng) -> String {
    if rng.once_in(40) {
        return rng.one(&["{{ /* a */}}", "{{/* a */ }}"]).to_owned();
    }
    rng.one(&["{{/* a }} */}}", "{{- /* a */ -}}", "{{/**/ -}}"])
        .to_owned()
}

fn variable(rng: &mut Rng, scope: &mut Scope) -> String {
    let kind = kind(rng);
    let value = value(rng, scope, kind);
    let name = rng.one(&["$a", "$b", "$c1"]).to_owned();
    let known = scope.variables.iter().any(|(known, _)| *known == name);
    if known && rng.once_in(2) {
        scope.variables.retain(|(known, _)| *known != name);
        scope.variables.push((name.clone(), kind));
        return action(rng, &format!("{name} = {value}"));
    }
    scope.variables.push((name.clone(), kind));
    action(rng, &format!("{name} := {value}"))
}

fn condition(rng: &mut Rng, scope: &mut Scope) -> String {
    let known = scope.variables.len();
    let before = scope.clone();
    let what = kind(rng);
    let mut condition = value(rng, scope, what);
    if rng.once_in(4) {
        condition = format!("$v := {condition}");
        scope.variables.push(("$v".to_owned(), what));
    }
    scope.depth += 1;
    let is_with = rng.once_in(2);
    let keyword = if is_with { "with" } else { "if" };
    let mut text = action(rng, &format!("{keyword} {condition}"));
    if is_with {
        scope.dot = what;
    }
    text.push_str(&nodes(rng, scope));
    scope.dot = before.dot;
    match rng.below(4) {
        0 | 1 => {
            text.push_str(&action(rng, "else"));
            text.push_str(&nodes(rng, scope));
        }
        2 => {
            let other = value(rng, scope, Kind::Bool);
            text.push_str(&action(rng, &format!("else {keyword} {other}")));
            if is_with {
                scope.dot = Kind::Bool;
            }
            text.push_str(&nodes(rng, scope));
            scope.dot = before.dot;
        }
        _ => {}
    }
    scope.depth -= 1;
    scope.variables.truncate(known);
    text + &action(rng, "end")
}

fn range(rng: &mut Rng, scope: &mut Scope) -> String {
    let known = scope.variables.len();
    let dot = scope.dot;
    let (over, item, key) = match rng.below(4) {
        0 => (value(rng, scope, Kind::Map), Kind::Text, Kind::Text),
        1 => (value(rng, scope, Kind::List), Kind::Text, Kind::Number),
        _ => ("$.Resources".to_owned(), Kind::Resource, Kind::Number),
    };
    let head = match rng.below(3) {
        0 => format!("range {over}"),
        1 => {
            scope.variables.push(("$e".to_owned(), item));
            format!("range $e := {over}")
        }
        _ => {
            scope.variables.push(("$i".to_owned(), key));
            scope.variables.push(("$e".to_owned(), item));
            format!("range $i, $e := {over}")
        }
    };
    scope.depth += 1;
    scope.dot = item;
    let mut text = action(rng, &head) + &nodes(rng, scope);
    scope.dot = dot;
    scope.variables.truncate(known);
    if rng.once_in(3) {
        text.push_str(&action(rng, "else"));
        text.push_str(&nodes(rng, scope));
    }
    scope.depth -= 1;
    text + &action(rng, "end")
}

fn kind(rng: &mut Rng) -> Kind {
    rng.one(&[
        Kind::Text,
        Kind::Text,
        Kind::Number,
        Kind::Bool,
        Kind::List,
        Kind::Map,
    ])
}

/// Makes a function argument.
fn operand(rng: &mut Rng, scope: &Scope, kind: Kind) -> String {
    let value = value(rng, scope, kind);
    if value.contains([' ', '|']) && !value.starts_with(['"', '`']) {
        format!("({value})")
    } else {
        value
    }
}

/// Makes a pipeline of about the wanted kind.
fn value(rng: &mut Rng, scope: &Scope, wanted: Kind) -> String {
    let wanted = if rng.once_in(80) { kind(rng) } else { wanted };
    let mut deeper = scope.clone();
    deeper.depth += 1;
    if scope.depth > 4 {
        return leaf(rng, scope, wanted);
    }
    let scope = &deeper;
    match wanted {
        Kind::Text | Kind::Commit | Kind::Resource => text(rng, scope),
        Kind::Number => match rng.below(4) {
            0 => format!("len {}", operand(rng, scope, Kind::List)),
            1 => format!("{} | len", operand(rng, scope, Kind::Text)),
            2 => format!("index {} \"CREATE\"", operand(rng, scope, Kind::Map)),
            _ => leaf(rng, scope, wanted),
        },
        Kind::Bool => {
            let (a, b, c, d) = (
                operand(rng, scope, Kind::Number),
                operand(rng, scope, Kind::Number),
                operand(rng, scope, Kind::Text),
                operand(rng, scope, Kind::Text),
            );
            let (p, q) = (
                operand(rng, scope, Kind::Bool),
                operand(rng, scope, Kind::List),
            );
            match rng.below(8) {
                0 => format!("eq {a} {b}"),
                1 => format!("ne {c} {d}"),
                2 => format!("lt {a} {b}"),
                3 => format!("{a} | le {b}"),
                4 => format!("and {p} {q}"),
                5 => format!("or {c} {p}"),
                6 => format!("not {q}"),
                _ => format!("gt {c} {d} | or false"),
            }
        }
        Kind::List => match rng.below(3) {
            0 => {
                let list = operand(rng, scope, Kind::List);
                format!("slice {list} {}", rng.below(10) / 8)
            }
            1 => "$.LabelValues \"team\"".to_owned(),
            _ => leaf(rng, scope, wanted),
        },
        Kind::Map => leaf(rng, scope, wanted),
    }
}

fn text(rng: &mut Rng, scope: &Scope) -> String {
    match rng.below(9) {
        0 => format!(
            "printf {} {}",
            rng.one(&[
                "\"%s\"",
                "\"[%-6s]\"",
                "\"%8s|\"",
                "\"%.2s\"",
                "\"%q\"",
                "\"%v%%\"",
                "\"%x\""
            ]),
            operand(rng, scope, Kind::Text)
        ),
        1 => format!(
            "printf {} {} {}",
            rng.one(&[
                "\"%d %s\"",
                "\"%03d-%v\"",
                "\"%+d%s\"",
                "\"%-4d%q\"",
                "\"%5v %s\"",
                "`%s %d`"
            ]),
            operand(rng, scope, Kind::Number),
            operand(rng, scope, Kind::Text)
        ),
        2 => {
            let kinds = [kind(rng), kind(rng)];
            let [one, other] = kinds.map(|kind| operand(rng, scope, kind));
            format!("{} {one} {other}", rng.one(&["print", "println"]))
        }
        3 => format!(
            "slice {} {}",
            operand(rng, scope, Kind::Text),
            rng.one(&["0", "0 0", "0 1", "1"])
        ),
        4 => "$.LabelValue \"team\"".to_owned(),
        5 => format!("index {} \"team\"", operand(rng, scope, Kind::Map)),
        6 => format!(
            "(index $.Resources 0).{}",
            rng.one(&[
                "Name",
                "Name",
                "Namespace",
                "Kind",
                "Label \"team\"",
                "Labels.team",
                "String",
                "Nothing"
            ])
        ),
        7 => format!(
            "\"team\" | $.LabelValue | print {}",
            operand(rng, scope, Kind::Number)
        ),
        _ => leaf(rng, scope, Kind::Text),
    }
}

fn leaf(rng: &mut Rng, scope: &Scope, wanted: Kind) -> String {
    let known: Vec<&(String, Kind)> = scope
        .variables
        .iter()
        .filter(|(_, kind)| *kind == wanted)
        .collect();
    if let Some((name, _)) = rng.pick(&known).filter(|_| rng.clone().once_in(2)) {
        return name.clone();
    }
    if scope.dot == wanted && rng.once_in(3) {
        return ".".to_owned();
    }
    let root = if scope.dot == Kind::Commit {
        rng.one(&["", "$"])
    } else {
        "$"
    };
    let resource = scope
        .variables
        .iter()
        .filter(|(_, kind)| *kind == Kind::Resource)
        .map(|(name, _)| name.as_str())
        .next_back()
        .or((scope.dot == Kind::Resource).then_some(""));
    match (wanted, resource) {
        (Kind::Text, Some(resource)) if rng.once_in(2) => format!(
            "{resource}.{}",
            rng.one(&[
                "Name",
                "Namespace",
                "Operation",
                "APIVersion",
                "Kind",
                "Group"
            ])
        ),
        (Kind::Number, Some(resource)) if rng.once_in(2) => format!("{resource}.Generation"),
        (Kind::Map, Some(resource)) if rng.once_in(2) => format!("{resource}.Labels"),
        (Kind::Text | Kind::Commit | Kind::Resource, _) => rng
            .one(&[
                &format!("{root}.Author"),
                &format!("{root}.GitTarget"),
                &format!("{root}.RequestMessage"),
                "\"a b\"",
                "`raw \"text\"`",
                "\"tab\\tand \\\"quote\\u00e9\\\\\"",
                "\"\"",
            ])
            .to_owned(),
        (Kind::Number, _) => rng
            .one(&[&format!("{root}.Count"), "0", "1", "2", "-3", "12"])
            .to_owned(),
        (Kind::Bool, _) => rng.one(&["true", "false"]).to_owned(),
        (Kind::List, _) => format!("{root}.Resources"),
        (Kind::Map, _) => format!("{root}.Operations"),
    }
}
