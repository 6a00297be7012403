//! What a developer of `data` can learn of `shop`, whose edits were committed, refused, lost and encrypted by now.

use anyhow::Result;

use super::developer::{self, PASSWORD};
use super::platform::{Platform, STATUS};
use super::secrets::{FIRST, SECOND};
use super::shell::{has, lacks};

const PENDING: &str = "still-pending";
const LOST: &str = "delta.acme.test";
const OF_SHOP: [&str; 11] = [
    "alice",
    "shop",
    "worker",
    "/web",
    "login",
    "LOG_LEVEL",
    "PUBLIC_URL",
    PENDING,
    LOST,
    developer::LOST,
    PASSWORD,
];

/// Prints everything that our APIs, the plugin and Events give for one namespace.
fn read_all(namespace: &str) -> String {
    format!(
        "set +e
        {STATUS} -n {namespace} --all --diff
        {STATUS} -n {namespace} --all -o json
        kubectl get events -n {namespace} -o yaml
        for type in $(kubectl api-resources --namespaced --verbs=list -o name | grep configbutler.ai); do
          kubectl get $type -n {namespace} -o yaml
        done"
    )
}

pub(super) fn learn_nothing(platform: &Platform) -> Result<()> {
    let Platform { alice, bob, .. } = platform;
    alice.run(&format!(
        "kubectl set env deployment/web -n shop PUBLIC_URL={LOST}"
    ))?;
    alice.until(&format!("{STATUS} -n shop --diff"), &[LOST])?;

    // His `save` neither commits nor lists her pending edit.
    let mut seen =
        bob.run("kubectl set image deployment/cache -n data cache=example.com/cache:1.3")?;
    alice.run(&format!(
        "kubectl set env deployment/worker -n shop LOG_LEVEL={PENDING}"
    ))?;
    seen += &bob.run("kubectl reverser save -n data -m 'Update the cache'")?;
    lacks(
        &platform.commit_by("bob", "main", "tag: \"1.3\"")?,
        &[PENDING],
    )?;
    seen += &bob.attempt(&read_all("data"))?.1;
    platform.commit_by("alice", "main", PENDING)?;

    seen += &bob.attempt(&read_all("data"))?.1;
    has(&seen, &["deployment/cache", "author: bob"])?;
    for script in [
        &read_all("gitops-reverser"),
        &read_all("flux-system"),
        STATUS,
    ] {
        seen += &bob.attempt(script)?.1;
    }
    seen += &bob.exits_with(
        1,
        "kubectl get gitchanges,refusals --all-namespaces -o yaml",
    )?;
    lacks(&seen, &[&OF_SHOP[..], &FIRST, &SECOND].concat())?;

    // The denials repeat the name of the namespace that he has typed.
    let denied = bob.attempt(&read_all("shop"))?.1;
    has(&denied, &["forbidden"])?;
    lacks(&denied.replace("shop", ""), &OF_SHOP)?;

    // The same commands show her all of it, and nothing of him.
    let own = alice.attempt(&read_all("shop"))?.1;
    has(
        &own,
        &["author: alice", "deployment/worker", "PUBLIC_URL", LOST],
    )?;
    lacks(
        &own,
        &["bob", "data/cache", "deployment/cache", "Update the cache"],
    )?;
    platform.reconcile("kustomization/web")?;
    platform.wait_until_deployed()
}
