//! Starts the operator, or runs a subcommand.

use std::process::ExitCode;

use operator::environment::Environment;
use operator::process;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() -> ExitCode {
    std::panic::set_hook(Box::new(cli::panic_hook::report));
    let mut words = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
    let program = words.next().unwrap_or_default();
    process::run(&program, words.collect(), &Environment::of_this_process())
}
