//! Searches output, files and Git objects for leaked secrets.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use testkit::Kubeconfig;

/// The secrets to search for, in plaintext and in base64.
#[derive(Default)]
pub(crate) struct LeakScanner(Vec<String>);

impl LeakScanner {
    /// Adds a secret, and its base64 form at each of the three alignments.
    pub(crate) fn add(&mut self, text: &str) {
        assert!(text.len() > 15, "a short secret could match by chance");
        self.0.push(text.to_owned());
        for before in 0..3 {
            let encoded = base64(&format!("{}{text}", "x".repeat(before)));
            // The first and last groups depend on the surrounding bytes.
            let inner = &encoded[4..encoded.len() - 4];
            self.0.push(inner.to_owned());
        }
    }

    /// Adds the token or the private key of a kubeconfig.
    pub(crate) fn add_kubeconfig(&mut self, kubeconfig: &Kubeconfig) {
        let text = kubeconfig.text().unwrap();
        let config: Value = serde_yaml::from_str(&text).unwrap();
        let user = &config["users"][0]["user"];
        if let Some(token) = user["token"].as_str() {
            self.add(token);
            return;
        }
        let encoded = user["client-key-data"].as_str().unwrap();
        self.add(encoded);
        let pem = decoded(encoded);
        let lines: Vec<&str> = pem.lines().filter(|line| !line.contains("-----")).collect();
        // One full line identifies the key.
        self.add(lines[0]);
    }

    /// Fails if the bytes contain a secret.
    pub(crate) fn check(&self, location: &str, bytes: &[u8]) {
        let text = String::from_utf8_lossy(bytes);
        for secret in &self.0 {
            assert!(
                !text.contains(secret.as_str()),
                "{location} contains a secret that starts with {:?}",
                &secret[..6]
            );
        }
    }

    /// Searches every file below: logs, data, temporary files.
    pub(crate) fn check_folder(&self, folder: &Path) {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                self.check_folder(&path);
            } else if let Ok(bytes) = std::fs::read(&path) {
                // A file may go away while the operator runs; what stays is searched when it has stopped.
                self.check(&path.display().to_string(), &bytes);
            }
        }
    }

    /// Searches the objects of every Git repository below, and returns how many there are.
    pub(crate) fn check_objects_below(&self, folder: &Path) -> usize {
        if folder.join("HEAD").is_file() && folder.join("objects").is_dir() {
            self.check_objects(folder);
            return 1;
        }
        let folders = std::fs::read_dir(folder)
            .unwrap()
            .map(|entry| entry.unwrap().path());
        folders
            .filter(|path| path.is_dir())
            .map(|path| self.check_objects_below(&path))
            .sum()
    }

    /// Searches every object of a repository, decompressed, including unreachable ones.
    pub(crate) fn check_objects(&self, repository: &Path) {
        let output = Command::new("git")
            .arg("--git-dir")
            .arg(repository)
            .args(["cat-file", "--batch", "--batch-all-objects", "--unordered"])
            .output()
            .unwrap();
        let location = format!("an object of {}", repository.display());
        assert!(output.status.success(), "{location}: {output:?}");
        let text = String::from_utf8_lossy(&output.stdout);
        assert!(text.contains("\nkind: "), "{location}: nothing to find");
        self.check(&location, &output.stdout);
    }
}

fn base64(text: &str) -> String {
    piped(&["base64", "-w0"], text)
}

fn decoded(text: &str) -> String {
    piped(&["base64", "-d"], text)
}

fn piped(command: &[&str], text: &str) -> String {
    let script = format!("printf %s \"$1\" | {}", command.join(" "));
    let output = Command::new("sh")
        .args(["-c", &script, "sh", text])
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}
