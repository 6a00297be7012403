//! The names of tree entries that `git fsck` rejects, in every spelling that HFS+ or NTFS maps to them. Hosts run these
//! checks on each push, and one such entry makes them refuse the whole push.

/// Characters that HFS+ ignores in a file name, so `.g\u{200c}it` would become `.git` on a Mac.
const IGNORED_BY_HFS: [char; 16] = [
    '\u{200c}', '\u{200d}', '\u{200e}', '\u{200f}', '\u{202a}', '\u{202b}', '\u{202c}', '\u{202d}',
    '\u{202e}', '\u{206a}', '\u{206b}', '\u{206c}', '\u{206d}', '\u{206e}', '\u{206f}', '\u{feff}',
];

/// Characters that end a name: NTFS starts a stream name at the colon, and Git stops decoding at the other two.
const TERMINATORS: [char; 3] = [':', '\u{fffe}', '\u{ffff}'];

/// Files that Git parses, each with the stem of its NTFS short name and the hashed stem that NTFS falls back to.
const PARSED_FILES: [(&str, &str, &str); 2] = [
    (".gitmodules", "gitmod", "gi7eba"),
    (".gitattributes", "gitatt", "gi7d29"),
];

pub(crate) fn is_dot_git(name: &str) -> bool {
    normalize(name).is_some_and(|name| name == ".git" || name == "git~1")
}

/// Returns whether Git takes the name for `.gitmodules` or `.gitattributes`.
pub(crate) fn must_be_a_file(name: &str) -> bool {
    let Some(name) = normalize(name) else {
        return false;
    };
    let short = name.split_once('~').filter(|(_, number)| {
        name.len() == 8
            && number.bytes().all(|byte| byte.is_ascii_digit())
            && number.starts_with(|first| first != '0')
    });
    PARSED_FILES.into_iter().any(|(long, plain, hashed)| {
        name == long
            || short.is_some_and(|(stem, number)| {
                hashed.starts_with(stem) || (stem == plain && number <= "4")
            })
    })
}

/// Returns the name as file systems compare it, or `None` if it cannot be a reserved one, which spares most names an
/// allocation.
fn normalize(name: &str) -> Option<String> {
    if name.is_ascii() && !name.starts_with('.') && !name.contains('~') {
        return None;
    }
    let mut name = name.split(TERMINATORS).next()?.replace(IGNORED_BY_HFS, "");
    name.truncate(name.trim_end_matches(['.', ' ']).len());
    name.make_ascii_lowercase();
    Some(name)
}
