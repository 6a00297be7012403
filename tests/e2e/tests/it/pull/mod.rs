//! `diff` and `pull`, as a user runs them. `appliers::pull` has the tests with Flux and Argo CD.

mod access;
mod files;
pub(crate) mod helm;
mod namespaces;
mod operands;
pub(crate) mod root;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use serde_json::{Value, json};
use testkit::{ControlPlane, Kubeconfig, Kubectl, Workbench};

/// The plugin, installed in a home directory outside of the source tree.
pub(crate) struct Cli {
    home: Workbench,
    directory: PathBuf,
    kubeconfig: Kubeconfig,
}

impl Cli {
    pub(crate) fn install(kubeconfig: &Kubeconfig, directory: &Path) -> Self {
        let home = Workbench::new("home").unwrap();
        // Hides the machine's sops, which has cloud clients.
        let fails = testkit::tools::machine::find("false").unwrap();
        std::os::unix::fs::symlink(fails, home.path("sops")).unwrap();
        // Not `fs::copy`: a process that another test starts meanwhile would keep the file busy.
        run(
            Command::new("cp")
                .arg(
                    e2e::operator::program()
                        .unwrap()
                        .with_file_name("kubectl-reverser"),
                )
                .arg(home.folder()),
            0,
        );
        Self {
            directory: directory.to_owned(),
            kubeconfig: kubeconfig.clone(),
            home,
        }
    }

    fn program(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command
            .args(arguments.split(' '))
            .current_dir(&self.directory)
            .env_clear()
            .env(
                "PATH",
                format!(
                    "{}:{}",
                    self.home.folder().display(),
                    env::var("PATH").unwrap()
                ),
            )
            .env("HOME", self.home.folder())
            .env("KUBECONFIG", self.kubeconfig.path());
        command
    }

    fn command(&self, arguments: &str) -> Command {
        self.program(&self.home.path("kubectl-reverser"), arguments)
    }

    /// Asserts the exit code, and returns standard output and standard error.
    #[track_caller]
    pub(crate) fn run(&self, arguments: &str, code: i32) -> (String, String) {
        run(&mut self.command(arguments), code)
    }
}

#[track_caller]
fn run(command: &mut Command, code: i32) -> (String, String) {
    let output = command.output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert_eq!(output.status.code(), Some(code), "{out}{err}");
    (out, err)
}

/// An empty repository, and the namespace `shop` with the ConfigMaps `web` and `db`.
struct Shop {
    cli: Cli,
    repository: Workbench,
    admin: Kubectl,
    control_plane: ControlPlane,
}

impl Shop {
    fn start() -> Self {
        let control_plane = ControlPlane::builder().shared().start().unwrap();
        let admin = control_plane.as_admin().unwrap();
        let namespace =
            json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
        admin
            .apply_all(&[namespace, config_map("web"), config_map("db")])
            .unwrap();
        let repository = Workbench::new("repository").unwrap();
        let cli = Cli::install(control_plane.admin(), repository.folder());
        let shop = Self {
            cli,
            repository,
            admin,
            control_plane,
        };
        shop.git("init --quiet");
        shop
    }

    fn kubectl(&self, arguments: &str) {
        run(
            self.admin
                .command()
                .args(["-n", "shop"])
                .args(arguments.split(' ')),
            0,
        );
    }

    fn git(&self, arguments: &str) -> String {
        run(&mut self.cli.program(Path::new("git"), arguments), 0).0
    }

    fn commit(&self) {
        self.git("add --all");
        self.git("-c user.name=Ada -c user.email=ada@example.com commit --quiet -m Pull");
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.repository.path(path)).unwrap()
    }
}

fn config_map(name: &str) -> Value {
    let metadata = json!({"name": name, "namespace": "shop", "labels": {"app": name}});
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"color": "blue"}})
}

#[test]
fn the_operators_binary_pulls_and_compares_as_the_plugin_does() {
    let shop = Shop::start();
    let operator = e2e::operator::program().unwrap();
    run(&mut shop.cli.program(&operator, "pull apps -n shop"), 0);
    shop.kubectl("label configmap web tier=front");
    let printed = run(&mut shop.cli.program(&operator, "diff apps"), 1);
    assert!(printed.0.contains("tier: front"), "{printed:?}");
    assert_eq!(printed.0, shop.cli.run("diff apps", 1).0);
}

#[test]
fn pull_keeps_a_commit_that_kubectl_has_not_applied() {
    const FILE: &str = "apps/web.yaml";
    let shop = Shop::start();
    let blue = serde_yaml::to_string(&config_map("web")).unwrap();
    shop.admin
        .run_with_input(&["apply", "--validate=false", "-f", "-"], &blue)
        .unwrap();
    for color in ["blue", "green\n  size: large"] {
        shop.repository
            .write(FILE, blue.replace("blue", color))
            .unwrap();
        shop.commit();
    }
    shop.kubectl("label configmap web tier=front");
    let (_, remarks) = shop.cli.run("pull apps", 0);
    assert!(
        remarks.contains("Git is ahead: ConfigMap shop/web (.data.color, .data.size)"),
        "{remarks}"
    );
    assert_eq!(shop.cli.run("diff apps", 1).0, "");
    let text = shop.read(FILE);
    assert!(
        text.contains("green") && text.contains("size: large") && text.contains("tier: front"),
        "{text}"
    );

    // Now the only difference is a field that the unapplied commit adds.
    shop.commit();
    shop.admin
        .run_with_input(&["apply", "--validate=false", "-f", "-"], &text)
        .unwrap();
    shop.repository
        .write(
            FILE,
            text.replace("size: large", "size: large\n  shape: round"),
        )
        .unwrap();
    shop.commit();
    shop.cli.run("pull apps", 0);
    assert!(shop.read(FILE).contains("shape: round"));
}
