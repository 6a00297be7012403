//! Dispatch by the binary's name and its first argument.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs the command that it tests"
)]

use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Runs the binary under the name that the line starts with, and returns its exit code and all output.
fn run(line: &str) -> (i32, String) {
    let mut words = line.split(' ');
    let output = Command::new(env!("CARGO_BIN_EXE_gitops-reverser"))
        .arg0(words.next().unwrap())
        .args(words)
        .env_clear()
        .output()
        .unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    (output.status.code().unwrap(), printed)
}

#[test]
fn a_mistyped_command_gets_one_line_and_a_suggestion() {
    for program in ["gitops-reverser", "kubectl-reverser"] {
        let expected = "unknown command \"dif\"; did you mean \"diff\"?\n";
        assert_eq!(
            run(&format!("{program} dif apps -n shop")),
            (2, expected.to_owned())
        );
    }
}

#[test]
fn outside_of_a_pod_the_error_names_the_commands() {
    let (code, printed) = run("gitops-reverser");
    assert_eq!(code, 2, "{printed}");
    assert!(printed.contains("POD_NAMESPACE"), "{printed}");
    assert!(printed.contains("diff, pull, init"), "{printed}");
}

#[test]
fn the_plugin_never_starts_the_operator() {
    for arguments in ["", " --kubeconfig=missing", " upgrade-crds"] {
        let (code, printed) = run(&format!("bin/kubectl-reverser{arguments}"));
        assert_eq!(code, 2, "{printed}");
        assert!(printed.contains("kubectl reverser "), "{printed}");
    }
}

#[test]
fn a_short_flag_may_touch_its_value_as_with_kubectl() {
    let (code, printed) = run("gitops-reverser init -nshop --nonsense");
    assert_eq!(code, 2, "{printed}");
    assert!(
        printed.contains("--nonsense") && !printed.contains("nshop"),
        "{printed}"
    );
}

#[test]
fn a_kubeconfig_before_the_command_is_not_ignored() {
    let (code, printed) = run("gitops-reverser --kubeconfig=missing diff missing");
    assert_eq!(code, 2, "{printed}");
    assert!(printed.contains("put the command first"), "{printed}");
}

#[test]
fn bash_completes_the_flags_of_a_command() {
    let (_, script) = run("gitops-reverser completion bash");
    let tab = r#"
COMP_WORDS=(gitops-reverser diff --cont) COMP_CWORD=2
"$(complete -p gitops-reverser | sed 's/.*-F \([^ ]*\).*/\1/')" gitops-reverser --cont diff
echo "${COMPREPLY[@]}"
"#;
    let output = Command::new("bash")
        .arg("-c")
        .arg(script + tab)
        .output()
        .unwrap();
    assert_eq!(output.stdout, b"--context\n", "{output:?}");
}
