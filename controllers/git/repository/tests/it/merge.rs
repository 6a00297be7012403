//! Three-way merges and changed paths, against `git merge-tree` and `git diff-tree`.

use model::{CommitId, LARGEST_FILE, RepoPath};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use repository::{Attempt, Merge, PushRequest, Remote, Store};

use crate::fast_import::{Import, entry, file, submodule};
use crate::support::{Fixture, assert_landed, branch, path, request, text};

/// Serves the entries of base, ours and theirs, and fetches them.
fn fetched([base, ours, theirs]: &[String; 3]) -> (Fixture, Store, Vec<CommitId>) {
    let mut import = Import::default();
    import.commit(&[], base);
    import.commit(&[0], ours);
    import.commit(&[0], theirs);
    let (fixture, ids) = import.serve();
    let (mut remote, mut store) = (fixture.remote(), fixture.store());
    for id in &ids {
        remote.fetch(&mut store, id, None).unwrap();
    }
    (fixture, store, ids)
}

/// Joins cases, each with its entries in base, ours and theirs.
fn joined(cases: &[[String; 3]]) -> [String; 3] {
    [0_usize, 1, 2].map(|side| cases.iter().map(|case| case[side].as_str()).collect())
}

/// Makes the three versions of a file; an empty string leaves it out.
fn versions(name: &str, contents: [&str; 3]) -> [String; 3] {
    contents.map(|content| match content {
        "" => String::new(),
        _ => file(name, content),
    })
}

/// Makes a file with changes to separate lines, followed by `tail`.
fn separate_lines(name: &str, tail: &str) -> [String; 3] {
    ["a\nb\nc\n", "A\nb\nc\n", "a\nb\nC\n"].map(|head| file(name, &format!("{head}{tail}")))
}

fn is_atomic(content: &[u8]) -> bool {
    content.ends_with(b"sops")
}

fn resolve(_: &RepoPath, texts: [&str; 3]) -> Option<String> {
    assert!(!texts.iter().any(|text| is_atomic(text.as_bytes())));
    None
}

fn conflicts(store: &Store, ids: &[CommitId]) -> Vec<RepoPath> {
    let mut attempt = Attempt::new(store, Some(&ids[1])).unwrap();
    match attempt
        .merge(&ids[0], &ids[2], &is_atomic, resolve)
        .unwrap()
    {
        Merge::Conflict(paths) => paths,
        Merge::Clean(tree) => panic!("{tree:?}"),
    }
}

/// Merges and pushes, and compares the result with Git's.
fn check_clean(cases: &[[String; 3]]) {
    let (fixture, mut store, ids) = fetched(&joined(cases));
    let git = |arguments: &[&str]| fixture.origin.git(arguments).unwrap();
    let expected = git(&["merge-tree", "--write-tree", "c1", "c2"]);
    let changed = git(&["diff-tree", "-r", "--name-only", "c1", &expected]);
    let mut changed: Vec<_> = changed.lines().map(path).collect();
    changed.sort();
    // Git's result must not make up for objects that our pack lacks.
    git(&["prune"]);

    let mut attempt = Attempt::new(&store, Some(&ids[1])).unwrap();
    let tree = match attempt
        .merge(&ids[0], &ids[2], &is_atomic, resolve)
        .unwrap()
    {
        Merge::Clean(tree) => tree,
        Merge::Conflict(paths) => panic!("{paths:?}"),
    };
    assert_eq!(tree.changed, changed);
    assert_eq!(attempt.pack().unwrap().objects(), 0);
    let text = text("Merge\n");
    let merge = attempt
        .commit_merged(tree, Some(&ids[2]), &text, None)
        .unwrap();
    let push = PushRequest {
        branch: branch("c1"),
        ..request(&attempt)
    };
    assert_landed(&fixture.remote().push(&push), &merge);
    assert_eq!(git(&["rev-parse", "c1^{tree}"]), expected);

    store.accept(attempt).unwrap();
    store.write_accepted().unwrap();
    fixture.check_objects();
    assert_eq!(store.changed_paths(&ids[1], &merge).unwrap(), changed);
    let header = store.header(&merge).unwrap();
    assert_eq!(header.parents, &ids[1..]);
    assert_eq!(header.author, Some(text.author));
    assert_eq!(header.message, text.message);
    assert_eq!(header.time_ms, 1_700_000_000_000);
}

#[test]
fn a_clean_merge_gives_the_same_tree_as_git() {
    check_clean(&[
        separate_lines("deep/er/lines", "crlf\r\nno final newline"),
        versions("same", ["1 sops", "2 sops", "2 sops"]),
        versions("binary", ["\0a", "\0a", "\0b"]),
        versions("new/ours", ["", "3", ""]),
        versions("new/theirs", ["", "", "4"]),
        versions("emptied/ours", ["5", "", "5"]),
        versions("emptied/theirs", ["6", "6", ""]),
        versions("to-directory", ["7", "", ""]),
        versions("to-directory/a", ["", "", "8"]),
        versions("to-file", ["", "", "9"]),
        versions("to-file.yaml", ["10", "11", "10"]),
        versions("to-file/a", ["12", "12", ""]),
        [
            file("mode", "13"),
            file("mode", "14"),
            entry("100755", "mode", "13"),
        ],
        ["a", "a", "b"].map(|target| entry("120000", "link", target)),
        ["1", "1", "2"].map(|digit| submodule("module", digit)),
    ]);
}

#[test]
fn a_merge_that_changes_nothing_is_committed() {
    check_clean(&[versions("a", ["1", "2", "2"])]);
}

#[test]
fn a_merge_can_remove_the_last_file() {
    check_clean(&[versions("a", ["1", "", "1"]), versions("b", ["2", "2", ""])]);
}

#[test]
fn every_conflicting_path_is_named() {
    let (_fixture, store, ids) = fetched(&joined(&[
        separate_lines("clean", ""),
        versions("added", ["", "1", "2"]),
        versions("adjacent", ["a\nb\n", "A\nb\n", "a\nB\n"]),
        versions("atomic", ["a\nb\n", "A\nb\n", "a\nb\nsops"]),
        separate_lines("binary", "\0"),
        versions("clash", ["", "1", ""]),
        versions("clash/a", ["", "", "1"]),
        versions("cr", ["a\rb\rc", "A\rb\rc", "a\rb\rC"]),
        versions("gone/a", ["1", "2", ""]),
        [
            file("kind", "1"),
            file("kind", "2"),
            entry("120000", "kind", "1"),
        ],
        separate_lines("long", &"\n".repeat(100_000)),
        ["1", "2", "3"].map(|digit| submodule("module", digit)),
        separate_lines("oversized", &"x".repeat(LARGEST_FILE as usize)),
    ]));
    let expected = "added adjacent atomic binary clash cr gone/a kind long module oversized";
    let expected: Vec<_> = expected.split(' ').map(path).collect();
    assert_eq!(conflicts(&store, &ids), expected);
}

#[test]
fn random_line_edits_merge_or_conflict_as_in_git() {
    let mut rng = StdRng::seed_from_u64(1);
    let (mut names, mut cases) = (Vec::new(), Vec::new());
    for number in 100..300 {
        let name = format!("file{number}");
        cases.push(["base", "ours", "theirs"].map(|side| {
            let lines = (0..10).map(|line| match (side, rng.random_range(0..20_u8)) {
                ("base", _) | (_, 3..) => format!("{line}\n"),
                (_, 0) => String::new(),
                (_, 1) => format!("{side} {line}\n"),
                (_, 2) => format!("{line}\n{side} {line}\n"),
            });
            file(&name, &lines.collect::<String>())
        }));
        names.push(path(&name));
    }
    let (fixture, store, ids) = fetched(&joined(&cases));
    let report = fixture
        .origin
        .git(&["merge-tree", "--write-tree", "--no-messages", "c1", "c2"]);
    let report = report.unwrap_err().to_string();
    let (mut conflicting, mut clean) = (Vec::new(), Vec::new());
    for (name, case) in names.into_iter().zip(cases) {
        if report.contains(name.as_str()) {
            conflicting.push(name);
        } else {
            clean.push(case);
        }
    }
    assert_eq!(conflicts(&store, &ids), conflicting);
    assert!(!clean.is_empty());
    check_clean(&clean);
}

#[test]
fn invalid_names_and_excessive_depth_are_still_reported() {
    let (_fixture, store, ids) = fetched(&joined(&[
        versions(r#""a/b\377/c.yaml""#, ["1", "2", "3"]),
        versions(&["d"; 140].join("/"), ["1", "2", "3"]),
    ]));
    let expected = [path("a/b%FF/c.yaml"), path(&["d"; 129].join("/"))];
    assert_eq!(store.changed_paths(&ids[0], &ids[1]).unwrap(), expected);
    assert_eq!(conflicts(&store, &ids), expected);
}
