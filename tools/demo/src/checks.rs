//! What has to be true of the repository after the story.

use anyhow::{Result, ensure};
use e2e::cluster::Cluster;
use e2e::stage::{FOLDER, Stage};

use super::story::{ALICES_EDIT, BOBS_FILE, Commits, WRITTEN, WRITTEN_FILE};
use super::terminal::{heading, say};

/// The author and committer that a target has until it configures another one.
pub(super) const AUTHOR: &str = "GitOps Reverser <noreply@configbutler.ai>";

/// Fails with the first thing that is not as it should be, and says what is.
pub(super) fn check<C: Cluster>(stage: &Stage<C>, told: &Commits) -> Result<()> {
    heading("Checked");
    one_line_and_its_comment(stage, told)?;
    say("alice's commit changes exactly one line, and the comments are where they were");
    bobs_object(stage, told)?;
    say("bob's object was placed, edited in one line, and removed with its file");
    let subject = ["show", "--no-patch", "--format=%s", &told.edited_by_bob];
    let subject = stage.repository.git(&subject)?;
    ensure!(
        subject.trim() == super::save::MESSAGE,
        "bob's save has another message: {subject}"
    );
    say("his edit has the message of his CommitRequest");
    history(stage, told)?;
    say("the history is linear: one commit for each edit, every push a fast-forward");
    if is_attributed(stage) {
        say("each of them authored by whoever made the edit: alice or bob");
    } else {
        say(&format!("each of them by {AUTHOR}"));
    }
    Ok(())
}

/// Checks whether the operator receives audit events.
pub(super) fn is_attributed<C: Cluster>(stage: &Stage<C>) -> bool {
    let mut arguments = stage.chart.args.iter();
    arguments.any(|argument| argument == "--author-attribution=true")
}

fn one_line_and_its_comment<C: Cluster>(stage: &Stage<C>, told: &Commits) -> Result<()> {
    let changed = changes(stage, &told.edited_by_alice)?;
    let wanted = format!("1\t1\t{FOLDER}/{WRITTEN_FILE}");
    ensure!(
        changed == wanted,
        "alice's commit should change one line of one file and changes: {changed}"
    );
    let [from, to] = ALICES_EDIT;
    let file = stage
        .repository
        .file("main", &format!("{FOLDER}/{WRITTEN_FILE}"))?;
    ensure!(
        file == WRITTEN.replace(from, to),
        "more than alice's line differs in the file, or a comment is gone:\n{file}"
    );
    Ok(())
}

fn bobs_object<C: Cluster>(stage: &Stage<C>, told: &Commits) -> Result<()> {
    let path = format!("{FOLDER}/{BOBS_FILE}");
    let steps = [
        (&told.created_by_bob, "7\t0"),
        (&told.edited_by_bob, "1\t1"),
        (&told.deleted_by_bob, "0\t7"),
    ];
    for (commit, lines) in steps {
        let changed = changes(stage, commit)?;
        let wanted = format!("{lines}\t{path}");
        ensure!(
            changed == wanted,
            "commit {commit} of bob's object should change {wanted} and changes: {changed}"
        );
    }
    Ok(())
}

fn history<C: Cluster>(stage: &Stage<C>, told: &Commits) -> Result<()> {
    let range = format!("{}..main", told.seed);
    let git = |arguments: &[&str]| stage.repository.git(arguments);
    let commits = git(&["rev-list", "--reverse", &range])?;
    let wanted = [
        &told.edited_by_alice,
        &told.created_by_bob,
        &told.edited_by_bob,
        &told.deleted_by_bob,
    ];
    ensure!(
        commits.lines().eq(wanted),
        "the branch should have one commit for each of the four edits and has: {commits}"
    );
    let merges = git(&["rev-list", "--min-parents=2", "main"])?;
    ensure!(merges.is_empty(), "the history has merges: {merges}");
    for update in stage.repository.updates()? {
        ensure!(
            update.accepted,
            "a push was no fast-forward: {} to {}",
            update.old,
            update.new
        );
    }
    for (commit, editor) in [
        (&told.edited_by_alice, "alice"),
        (&told.created_by_bob, "bob"),
        (&told.edited_by_bob, "bob"),
        (&told.deleted_by_bob, "bob"),
    ] {
        let wanted = if is_attributed(stage) {
            format!("{editor} <{editor}@noreply.cluster.local>")
        } else {
            AUTHOR.to_owned()
        };
        let author = git(&["log", "-1", "--format=%an <%ae>", commit])?;
        ensure!(
            author.trim() == wanted,
            "commit {commit} should be by {wanted} and is by {author}"
        );
    }
    Ok(())
}

/// Returns the added and removed lines of each file of a commit.
fn changes<C: Cluster>(stage: &Stage<C>, commit: &str) -> Result<String> {
    stage
        .repository
        .git(&["show", "--numstat", "--format=", commit])
        .map(|text| text.trim().to_owned())
}
