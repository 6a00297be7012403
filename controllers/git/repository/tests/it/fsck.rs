//! The paths that may be written, against `git fsck`.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};

use model::{FolderPath, RepoPath};

/// Runs Git, and returns its output if it succeeds.
fn git(directory: &Path, arguments: &[&str], input: &str) -> Option<String> {
    let mut child = Command::new("git")
        .args(arguments)
        .current_dir(directory)
        .env("GIT_CONFIG_GLOBAL", "/dev/null")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut stdin = child.stdin.take().unwrap();
    stdin.write_all(input.as_bytes()).unwrap();
    drop(stdin);
    let output = child.wait_with_output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    output.status.success().then(|| text.trim().to_owned())
}

fn passes_fsck(directory_name: &str) -> bool {
    let repository = tempfile::tempdir().unwrap();
    let git = |arguments: &[&str], input: &str| git(repository.path(), arguments, input);
    git(&["init", "--bare", "--template="], "").unwrap();
    let blob = git(&["hash-object", "-w", "--stdin"], "a: 1").unwrap();
    let tree = git(&["mktree"], &format!("100644 blob {blob}\ta.yaml\n")).unwrap();
    let entry = format!("040000 tree {tree}\t{directory_name}\0");
    git(&["mktree", "-z"], &entry).unwrap();
    git(&["fsck", "--strict"], "").is_some()
}

#[test]
fn a_directory_name_is_valid_exactly_if_git_fsck_accepts_it() {
    let names = ".git|.GIT. .|git~1|git~2|.git:x|git~1 :x|.g\u{200c}it|.git\u{ffff}x|.github|.gitignore|.mailmap|\
                 .gitmodules|.GitModules .|.gitmodules:x|\u{feff}.gitmodules|.gitmodules\u{fffe}|.gitmodules.d|gitmodules|\
                 gitmod~1|GITMOD~4.|gitmod~5|gitmod~0|gi7eba~9|gi7eb~10|gi7eb~01|gi7eb~1|g~123456|~1234567|~123456|\
                 x~123456|gi7ebax~|.gitattributes|gitatt~2|gi7d29~1:x|gi7d~123|é~12345|apps";
    for name in names.split('|') {
        let expected = passes_fsck(name);
        let file = RepoPath::new(format!("a/{name}/b.yaml"));
        assert_eq!(file.is_ok(), expected, "{name:?}");
        let folder = FolderPath::new(&format!("a/{name}"));
        assert_eq!(folder.is_ok(), expected, "{name:?}");
    }
    assert!(RepoPath::new("a/.gitmodules").is_ok());
}
