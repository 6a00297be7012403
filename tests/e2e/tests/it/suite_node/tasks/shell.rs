//! One user's terminal, and the commands of a page.

use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use std::{env, iter};

use anyhow::{Context, Result, ensure};
use e2e::operator;
use testkit::{Kubeconfig, Workbench, tools, wait};

use crate::manual::{Terminal, example};

/// In the node, this is `log/transcript`.
const TRANSCRIPT: &str = "/var/log/transcript";

/// Returns a page, by its path in the repository.
pub(super) fn page(path: &str) -> Result<String> {
    fs::read_to_string(tools::repository::root().join(path)).context(path.to_owned())
}

/// Returns the first example of a page that contains some words, without the output that it shows.
pub(super) fn commands(path: &str, words: &str) -> Result<String> {
    let page = page(path)?;
    ensure!(page.contains(words), "{path} has no {words:?}");
    let block = example(&page, words);
    let typed = Vec::from_iter(block.lines().filter_map(|line| line.strip_prefix("$ ")));
    let script = match typed.is_empty() {
        true => block.trim_end().to_owned(),
        false => typed.join("\n"),
    };
    // There is no terminal to answer in.
    Ok(script.replace("init --apply", "init --yes --apply"))
}

/// Fails unless a text has all of these words.
pub(super) fn has(text: &str, words: &[&str]) -> Result<()> {
    let missing = Vec::from_iter(words.iter().filter(|word| !text.contains(**word)));
    ensure!(missing.is_empty(), "no {missing:?} in:\n{text}");
    Ok(())
}

/// Fails if a text has one of these words.
pub(super) fn lacks(text: &str, words: &[&str]) -> Result<()> {
    let found = Vec::from_iter(words.iter().filter(|word| text.contains(**word)));
    ensure!(found.is_empty(), "{found:?} in:\n{text}");
    Ok(())
}

pub(super) fn record(text: &str) -> Result<()> {
    let mut transcript = File::options().create(true).append(true).open(TRANSCRIPT)?;
    Ok(writeln!(transcript, "{text}")?)
}

/// A terminal with the plugin. Commands run in `~/platform` once that exists, and return both of their streams.
pub(super) struct Shell {
    user: String,
    terminal: Terminal,
}

impl Shell {
    pub(super) fn new(user: &str, kubeconfig: &Kubeconfig) -> Result<Self> {
        let inherited = env::var_os("PATH").context("no PATH")?;
        let programs: PathBuf = operator::program()?.with_file_name("");
        let path = env::join_paths(iter::once(programs).chain(env::split_paths(&inherited)))?;
        let terminal = Terminal::new(path, kubeconfig)?;
        terminal.home.write(".profile", "")?;
        Ok(Self {
            user: user.to_owned(),
            terminal,
        })
    }

    pub(super) fn home(&self) -> &Workbench {
        &self.terminal.home
    }

    /// Runs a script, which must succeed.
    pub(super) fn run(&self, script: &str) -> Result<String> {
        self.exits_with(0, script)
    }

    /// Runs an example of a page, which must succeed.
    pub(super) fn follow(&self, page: &str, words: &str) -> Result<String> {
        self.run(&commands(page, words)?)
    }

    pub(super) fn exits_with(&self, wanted: i32, script: &str) -> Result<String> {
        let (code, printed) = self.attempt(script)?;
        ensure!(code == wanted, "{script}\n{printed}[exit {code}]");
        Ok(printed)
    }

    /// Returns the exit code of the first command that fails, and the output.
    pub(super) fn attempt(&self, script: &str) -> Result<(i32, String)> {
        let (code, printed) = self.execute(script)?;
        self.record(script, code, &printed)?;
        Ok((code, printed))
    }

    /// Repeats a script until one line of its output has all of these words, and returns the whole output.
    pub(super) fn until(&self, script: &str, words: &[&str]) -> Result<String> {
        let (code, printed) = wait::until_ok(format!("{words:?}"), wait::GENEROUS, || {
            let (code, printed) = self.execute(script)?;
            let is_there = printed.lines().any(|line| has(line, words).is_ok());
            ensure!(is_there, "{script}\n{printed}");
            Ok((code, printed))
        })?;
        self.record(script, code, &printed)?;
        Ok(printed)
    }

    fn execute(&self, script: &str) -> Result<(i32, String)> {
        let printed = self.terminal.run(&format!(
            ". ./.profile; [ ! -d platform ] || cd platform; set +e; (set -e; {script}\n) 2>&1 </dev/null; echo \"[exit $?]\""
        ))?;
        let (printed, code) = printed.rsplit_once("[exit ").context("no exit code")?;
        let code = code.trim_end().trim_end_matches(']').parse()?;
        Ok((code, printed.to_owned()))
    }

    fn record(&self, script: &str, code: i32, printed: &str) -> Result<()> {
        let (time, user) = (jiff::Timestamp::now().strftime("%T"), &self.user);
        record(&format!("{time} {user}$ {script}\n{printed}[exit {code}]"))
    }
}
