//! The kubectl plugin: the commands, without the operator.

use std::process::ExitCode;

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(cli::panic_hook::report));
    let mut words = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    let path = words.next().unwrap_or_default();
    cli::commands::run_plugin(&path, &Vec::from_iter(words))
}
