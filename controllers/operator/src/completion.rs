//! Completion of the command line in shells.

use clap_complete::Shell;

use crate::flags::{self, PROGRAM};

/// Returns the script that completes `gitops-reverser` in a shell.
pub(crate) fn script(shell: Shell) -> String {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut flags::command(), PROGRAM, &mut script);
    // The bash script spells a hyphenated name in two ways: https://github.com/clap-rs/clap/issues/6421
    String::from_utf8_lossy(&script).replace("gitops__subcmd__reverser", "gitops__reverser")
}
