//! Starts the operator.

use std::panic;
use std::process::ExitCode;

use operator::environment::Environment;
use operator::process;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    quieten_the_parser();
    let words = std::env::args_os()
        .skip(1)
        .map(|word| word.to_string_lossy().into_owned());
    process::run(words, &Environment::of_this_process())
}

/// Keeps YAML parser panics out of the log: each is caught and reported as an error with file and line.
fn quieten_the_parser() {
    let loud = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        let file = info.location().map(panic::Location::file);
        if !file.is_some_and(|file| file.contains("libyaml-safer")) {
            loud(info);
        }
    }));
}
