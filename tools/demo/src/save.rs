//! An edit that is saved with its own commit message.

use anyhow::{Context, Result};
use e2e::env::TEAM;

use super::scenario::Editor;
use super::terminal::{command, quote};

/// The message of the save.
pub(super) const MESSAGE: &str = "feat(flags): switch to the new checkout";

/// Creates a CommitRequest that takes the editor's next edit, and waits until it is ready for that.
pub(super) fn request(editor: &Editor) -> Result<()> {
    let manifest = format!(
        "apiVersion: configbutler.ai/v1alpha3
kind: CommitRequest
metadata: {{name: new-checkout, namespace: {TEAM}}}
spec:
  gitTargetRef: {{name: demo}}
  message: \"{MESSAGE}\"
  window: {{attach: Next, attachTimeout: 1m, maxDuration: 0s}}
"
    );
    command(editor.name, "kubectl create -f -");
    quote(&manifest);
    editor
        .kubectl
        .run_with_input(&["create", "-f", "-"], &manifest)?;
    let phase =
        r#"--for=jsonpath={.status.conditions[?(@.type=="Reconciling")].reason}=WaitingForWindow"#;
    wait(editor, phase)
}

/// Waits for the outcome and shows it.
pub(super) fn show(editor: &Editor) -> Result<()> {
    wait(editor, "--for=condition=Pushed")?;
    let get = ["get", "commitrequests", "-n", TEAM];
    command(editor.name, &format!("kubectl {}", get.join(" ")));
    quote(&editor.kubectl.run(&get)?);
    Ok(())
}

fn wait(editor: &Editor, condition: &str) -> Result<()> {
    let wait = [
        "wait",
        "commitrequest/new-checkout",
        "-n",
        TEAM,
        condition,
        "--timeout=60s",
    ];
    let waited = editor.kubectl.run(&wait);
    waited.map(drop).context("the CommitRequest was not served")
}
