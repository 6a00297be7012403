//! Secrets that `plan` encrypts without an external binary, checked with the real sops.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    reason = "a test reports a failure by panicking, and runs the commands that it tests"
)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use sops::NewIdentity;
use tempfile::TempDir;
use testkit::network;

const PASSWORD: &str = "correct-horse-battery";
const ENCODED: &str = "Y29ycmVjdC1ob3JzZS1iYXR0ZXJ5";
const FILE: &str = "apps/team-a/secrets/login.sops.yaml";

struct Workdir {
    dir: TempDir,
    recipient: String,
}

impl Workdir {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let key = NewIdentity::generate();
        fs::write(dir.path().join("key.txt"), key.entry().expose().as_bytes()).unwrap();
        Self {
            dir,
            recipient: key.recipient().as_str().to_owned(),
        }
    }

    fn path(&self, file: &str) -> PathBuf {
        self.dir.path().join(file)
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).unwrap()
    }

    fn put(&self, file: &str, text: &str) {
        let path = self.path(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Plans the upsert of the objects in `live.yaml`, and checks that no plaintext is printed.
    fn plan(&self, more: &[&str]) -> (i32, Value) {
        let output = Command::new(env!("CARGO_BIN_EXE_gitops-reverser"))
            .args([
                "plan",
                "--path",
                "apps",
                "--upsert",
                "live.yaml",
                "-o",
                "json",
            ])
            .args(more)
            .current_dir(self.dir.path())
            .env("PATH", "/nonexistent")
            .output()
            .unwrap();
        let printed = format!("{}{}", text(&output.stdout), text(&output.stderr));
        assert_hidden(&printed);
        let report = serde_json::from_slice(&output.stdout);
        assert!(report.is_ok(), "{printed}");
        (output.status.code().unwrap(), report.unwrap())
    }

    fn sops(&self, args: &[&str]) -> Output {
        let output = network::offline_sops()
            .unwrap()
            .args(args)
            .current_dir(self.dir.path())
            .env("SOPS_AGE_KEY_FILE", self.path("key.txt"))
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", text(&output.stderr));
        output
    }

    fn decrypted(&self) -> Value {
        let output = self.sops(&["decrypt", "--output-type", "json", FILE]);
        serde_json::from_slice(&output.stdout).unwrap()
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn assert_hidden(text: &str) {
    assert!(
        !text.contains(PASSWORD) && !text.contains(ENCODED),
        "{text}"
    );
}

fn assert_hidden_below(folder: &Path) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            assert_hidden_below(&path);
        } else {
            assert_hidden(&fs::read_to_string(path).unwrap());
        }
    }
}

fn secret(data: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\ntype: Opaque\nmetadata:\n  name: login\n  namespace: team-a\n  resourceVersion: \"7\"\ndata:\n  password: {ENCODED}\n{data}"
    )
}

#[test]
fn a_secret_is_encrypted_read_by_sops_and_left_alone_until_it_changes() {
    let dir = Workdir::new();
    let keys = ["--age-recipient", dir.recipient.as_str()];
    let identity = ["--age-identity", "key.txt"];
    dir.put("live.yaml", &secret("  user: YWRtaW4=\n  empty: \"\"\n"));
    let (code, report) = dir.plan(&[&keys[..], &["--write"]].concat());
    assert_eq!(code, 0, "{report}");
    assert_eq!(report["edits"][0]["path"], FILE);
    assert!(
        report["edits"][0]["diff"]
            .as_str()
            .unwrap()
            .contains("Encrypted content")
    );
    assert_hidden_below(&dir.path("apps"));
    let open = dir.decrypted();
    assert_eq!(open["data"]["password"], ENCODED);
    assert_eq!(open["data"]["empty"], "");
    assert_eq!(open["metadata"]["name"], "login");

    let (code, report) = dir.plan(&identity);
    assert_eq!((code, &report["edits"]), (0, &Value::Array(Vec::new())));

    dir.sops(&["set", FILE, "[\"data\"][\"user\"]", "\"cm9vdA==\""]);
    dir.put("live.yaml", &secret("  user: cm9vdA==\n  empty: \"\"\n"));
    let (code, report) = dir.plan(&identity);
    assert_eq!((code, &report["edits"]), (0, &Value::Array(Vec::new())));

    let before = dir.read(FILE);
    dir.put("live.yaml", &secret("  user: b3RoZXI=\n  empty: \"\"\n"));
    assert_eq!(dir.plan(&[&identity[..], &["--write"]].concat()).0, 0);
    assert_eq!(dir.decrypted()["data"]["user"], "b3RoZXI=");
    let line = |text: &str| {
        let found = text.lines().find(|line| line.contains("password:"));
        found.unwrap().to_owned()
    };
    assert_eq!(
        line(&before),
        line(&dir.read(FILE)),
        "an unchanged value keeps its ciphertext"
    );
}

#[test]
fn without_a_key_the_secret_is_refused_and_the_rest_lands() {
    let dir = Workdir::new();
    let app = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: app, namespace: team-a}\ndata: {a: \"1\"}\n";
    dir.put("live.yaml", &format!("{}{app}", secret("")));
    let (code, report) = dir.plan(&["--write"]);
    assert_eq!(code, 3);
    assert_eq!(report["refusals"][0]["code"], "EncryptionNotConfigured");
    assert!(dir.path("apps/team-a/configmaps/app.yaml").exists());
    assert!(!dir.path("apps/team-a/secrets").exists());
}

#[test]
fn a_plain_secret_in_git_is_replaced_by_an_encrypted_file() {
    let dir = Workdir::new();
    let app = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: app\n  namespace: team-a\n";
    let plain = secret("").replace("  resourceVersion: \"7\"\n", "");
    dir.put("apps/all.yaml", &format!("{app}---\n{plain}"));
    dir.put("live.yaml", &secret(""));
    let keys = ["--age-recipient", dir.recipient.as_str(), "--write"];
    let (code, report) = dir.plan(&keys);
    assert_eq!(code, 0, "{report}");
    assert_eq!(dir.read("apps/all.yaml"), app);
    assert_hidden_below(&dir.path("apps"));
    assert_eq!(dir.decrypted()["data"]["password"], ENCODED);
}

#[test]
fn a_creation_rule_above_the_folder_sets_the_recipients() {
    let dir = Workdir::new();
    let other = NewIdentity::generate().recipient().as_str().to_owned();
    let rule = format!("creation_rules:\n  - age: {},{other}\n", dir.recipient);
    dir.put(".sops.yaml", &rule);
    dir.put("live.yaml", &secret(""));
    let keys = ["--age-recipient", dir.recipient.as_str(), "--write"];
    assert_eq!(dir.plan(&keys).0, 0);
    let encrypted = dir.read(FILE);
    assert!(
        encrypted.contains(&other) && encrypted.contains(&dir.recipient),
        "{encrypted}"
    );

    dir.put(
        ".sops.yaml",
        &format!("creation_rules:\n  - age: {other}\n"),
    );
    fs::remove_file(dir.path(FILE)).unwrap();
    let (code, report) = dir.plan(&keys);
    assert_eq!(code, 3);
    let message = report["refusals"][0]["message"].as_str().unwrap();
    assert!(message.contains(&dir.recipient), "{message}");
}
