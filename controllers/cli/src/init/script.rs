//! Notes and commands, in a form that a POSIX shell can run.

use std::borrow::Cow;

#[derive(Clone)]
pub(super) struct Script {
    /// `kubectl` with the flags that select the cluster.
    kubectl: String,
    lines: Vec<String>,
}

impl Script {
    pub(super) fn new(kubectl_flags: impl IntoIterator<Item = String>) -> Self {
        let mut kubectl = "kubectl".to_owned();
        for flag in kubectl_flags {
            kubectl += &format!(" {}", quote(&flag));
        }
        Self {
            kubectl,
            lines: Vec::new(),
        }
    }

    /// Starts a paragraph with a comment.
    pub(super) fn note(&mut self, text: &str) {
        self.lines.push(String::new());
        self.comment(text);
    }

    pub(super) fn comment(&mut self, text: &str) {
        // After a line break in a file's name, the rest would be a command.
        self.lines
            .push(format!("# {}", text.replace(char::is_control, " ")));
    }

    /// Adds a command whose words are quoted already.
    pub(super) fn command(&mut self, line: String) {
        self.lines.push(line);
    }

    /// Returns a kubectl command, with its words quoted.
    pub(super) fn kubectl(&self, namespace: &str, words: &[&str]) -> String {
        let words: Vec<_> = words.iter().copied().map(quote).collect();
        format!(
            "{} -n {} {}",
            self.kubectl,
            quote(namespace),
            words.join(" ")
        )
    }

    pub(super) fn text(&self) -> String {
        self.lines.join("\n")
    }
}

pub(crate) fn quote(word: &str) -> Cow<'_, str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=@".contains(c);
    // zsh expands a leading `=`.
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        word.into()
    } else {
        format!("'{}'", word.replace('\'', r"'\''")).into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(clippy::disallowed_methods, reason = "a real shell is the oracle")]
    fn a_shell_passes_every_word_on_unchanged_and_runs_no_comment() {
        let mut script = Script::new(["--context=bob's cluster".to_owned()]);
        script.command("kubectl() { printf '%s|' \"$@\"; }".to_owned());
        script.note("a file\necho name");
        script.command(script.kubectl("shop", &["", "$(echo a)", "*", "~", "a\n\"b\\"]));
        let output = std::process::Command::new("sh")
            .arg("-c")
            .arg(script.text())
            .output()
            .unwrap();
        assert_eq!(
            String::from_utf8(output.stdout).unwrap(),
            "--context=bob's cluster|-n|shop||$(echo a)|*|~|a\n\"b\\|"
        );
    }
}
