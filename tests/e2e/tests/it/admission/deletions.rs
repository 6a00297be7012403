//! Edits that still wait for their author when their GitTarget or GitBranch is deleted.

use anyhow::ensure;
use serde_json::json;

use super::fixture::{Fixture, options};
use super::objects::OURS;

#[test]
fn the_last_edit_before_a_deletion_is_committed_with_its_author() {
    let mut fixture = Fixture::prepare(&options());
    fixture.start();
    let Fixture { alice, bob, env } = &fixture;
    for (resource, name) in [("gittargets", "demo"), ("gitbranches", "main")] {
        env.apply_mirror(&options()).unwrap();
        env.wait_synced("demo").unwrap();
        fixture.wait_named();
        let path = alice.config_map(resource);
        fixture.assert_authors(&path, &["alice"]);

        let unchanged = || fixture.metric("watch_events_total", "outcome", "unchanged");
        let before = unchanged();
        bob.edit(&path, "last").unwrap();
        // This write waits for no author, so its count shows that the watch has read the edit.
        let annotations = json!({"kubectl.kubernetes.io/last-applied-configuration": "{}"});
        bob.patch(
            "merge",
            &path,
            &json!({"metadata": {"annotations": annotations}}),
        )
        .unwrap();
        fixture.wait("the watch to read the edit", || {
            ensure!(unchanged() > before);
            Ok(())
        });
        alice.delete(&format!("{OURS}/{resource}/{name}")).unwrap();
        fixture.assert_authors(&path, &["alice", "bob"]);
    }
}
