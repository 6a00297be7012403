//! Runs the user's `sops` to wrap and unwrap data keys. It sees no value.

use std::collections::HashMap;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::{env, io};

use manifests::Encryption;
use rand::Rng as _;
use sops::Identities;
use sops::key_service::{Call, FileKey, KeyRequest, KeyService};
use tempfile::TempDir;

/// Without it, sops sends the user's token to any Vault that a file names.
const ALLOWLIST: &str = "SOPS_HC_VAULT_ALLOWLIST";
/// The first version that obeys [`ALLOWLIST`].
const OLDEST: [u32; 2] = [3, 13];
const MAX_MESSAGE: usize = 600;

/// The files of the running call, shared with the signal handler and the progress line.
static RUNNING: Mutex<Option<TempDir>> = Mutex::new(None);

struct Sops {
    program: PathBuf,
    identities: Arc<Identities>,
    version: OnceLock<Result<(), String>>,
    /// A command plans several times, but asks once. The lock also keeps prompts apart.
    answers: Mutex<HashMap<KeyRequest, Result<FileKey, String>>>,
}

/// Lets `encryption` use the given program, or else the `sops` on `PATH` if there is one.
pub(crate) fn attach(encryption: &mut Encryption, given: Option<&Path>) -> Result<(), String> {
    let Some(program) = find(given.unwrap_or(Path::new("sops"))) else {
        return given.map_or(Ok(()), |it| {
            Err(format!("--sops {}: there is no such program", it.display()))
        });
    };
    encryption.key_service = Some(Arc::new(Sops {
        program,
        identities: Arc::clone(&encryption.identities),
        version: OnceLock::new(),
        answers: Mutex::default(),
    }));
    Ok(())
}

pub(crate) fn is_running() -> bool {
    running().is_some()
}

/// Removes the files of the running call.
pub(crate) fn clean_up() {
    *running() = None;
}

impl KeyService for Sops {
    fn answer(&self, request: KeyRequest) -> Result<FileKey, String> {
        self.version.get_or_init(|| self.check_version()).clone()?;
        let mut random = |bytes: &mut [u8]| rand::rng().fill_bytes(bytes);
        let mut answers = self.answers.lock().unwrap_or_else(PoisonError::into_inner);
        let answer = answers.entry(request).or_insert_with_key(|request| {
            request.ask(&mut random, &self.identities, |call| {
                let result = self.update_keys(request, call);
                clean_up();
                result.map_err(|error| format!("sops: {error}"))
            })
        });
        answer.clone()
    }
}

impl Sops {
    #[allow(
        clippy::disallowed_methods,
        reason = "only the user's sops can reach the user's keys"
    )]
    fn command(&self) -> Command {
        Command::new(&self.program)
    }

    fn check_version(&self) -> Result<(), String> {
        let program = self.program.display();
        let output = self
            .command()
            .args(["--disable-version-check", "--version"])
            .output();
        let output = output.map_err(|error| format!("cannot run {program}: {error}"))?;
        let printed = String::from_utf8_lossy(&output.stdout);
        let version = printed.split_whitespace().nth(1).unwrap_or_default();
        if version
            .split('.')
            .map_while(|it| it.parse::<u32>().ok())
            .lt(OLDEST)
        {
            return Err(format!(
                "{program} is not sops {}.{} or newer",
                OLDEST[0], OLDEST[1]
            ));
        }
        Ok(())
    }

    fn update_keys(&self, request: &KeyRequest, call: &Call) -> io::Result<String> {
        let directory = tempfile::Builder::new()
            .permissions(Permissions::from_mode(0o700))
            .tempdir()?;
        let [config, stub] = ["rule.yaml", "stub.json"].map(|name| directory.path().join(name));
        *running() = Some(directory);
        fs::write(&config, &call.config)?;
        fs::write(&stub, &call.stub)?;
        let variable = |name| env::var(name).ok().filter(|it| !it.is_empty());
        let vaults = variable(ALLOWLIST).or_else(|| variable("VAULT_ADDR"));
        let mut command = self.command();
        command
            .arg("--config")
            .arg(config)
            .args(["updatekeys", "--yes"])
            .arg(&stub);
        command.env(ALLOWLIST, vaults.as_deref().unwrap_or("none"));
        let keys = call.age_keys.expose().as_str();
        match request {
            KeyRequest::Wrap(..) => {
                // The user's keys are not needed, and fetching them may prompt.
                command
                    .env_remove("SOPS_AGE_KEY_CMD")
                    .env_remove("SOPS_AGE_SSH_PRIVATE_KEY_CMD");
                command.env("SOPS_AGE_KEY", keys);
            }
            KeyRequest::Unwrap(_) if keys.is_empty() => {}
            KeyRequest::Unwrap(_) => {
                command.env(
                    "SOPS_AGE_KEY",
                    [keys, &variable("SOPS_AGE_KEY").unwrap_or_default()].concat(),
                );
            }
        }
        let output = command.stdin(Stdio::inherit()).output()?;
        if output.status.success() {
            return fs::read_to_string(stub);
        }
        let variables = env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let said = redact(&String::from_utf8_lossy(&output.stderr), variables);
        Err(io::Error::other(if said.is_empty() {
            output.status.to_string()
        } else {
            said
        }))
    }
}

fn running() -> MutexGuard<'static, Option<TempDir>> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

fn find(program: &Path) -> Option<PathBuf> {
    let runs = |path: &PathBuf| {
        path.metadata()
            .is_ok_and(|it| it.is_file() && it.permissions().mode() & 0o111 != 0)
    };
    if program.components().count() > 1 {
        return Some(program.to_owned()).filter(runs);
    }
    // A relative directory would find a program that somebody pushed.
    let path = env::var_os("PATH")?;
    env::split_paths(&path)
        .filter(|it| it.is_absolute())
        .map(|it| it.join(program))
        .find(runs)
}

/// Reduces the messages of sops to one line, without the credentials of the environment.
fn redact(said: &str, variables: impl Iterator<Item = (String, String)>) -> String {
    let causes = said.split("Recovery failed because").next().unwrap_or(said);
    let is_noise = |line: &str| {
        line.contains("Syncing keys for") || line.starts_with("Failed to get the data key")
    };
    let words = causes
        .lines()
        .filter(|line| !is_noise(line))
        .flat_map(str::split_whitespace);
    let words = words
        .filter(|word| !matches!(*word, "|" | "-"))
        .map(|word| {
            let is_key =
                word.to_uppercase().contains("AGE-SECRET-KEY-") || word.contains("AGE-PLUGIN-");
            if is_key { "***" } else { word }
        });
    let mut line = Vec::from_iter(words).join(" ");
    for (name, value) in variables {
        if ["TOKEN", "SECRET", "PASSWORD", "CREDENTIALS", "ACCESS_KEY"]
            .iter()
            .any(|it| name.contains(it))
        {
            for word in value.split_whitespace().filter(|word| word.len() >= 8) {
                line = line.replace(word, "***");
            }
        }
    }
    line.chars()
        .filter(|it| !it.is_control())
        .take(MAX_MESSAGE)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_of_sops_becomes_one_line_without_credentials() {
        let said = "Syncing keys for file x\n  - | bad token=hvs.12345\n    | or 'AGE-SECRET-KEY-1X'\nRecovery failed because";
        let variables = [("VAULT_TOKEN".to_owned(), "hvs.12345".to_owned())];
        assert_eq!(redact(said, variables.into_iter()), "bad token=*** or ***");
    }
}
