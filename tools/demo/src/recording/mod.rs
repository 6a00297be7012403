//! The README's recording: a fix beside Flux stays live, is committed, and is deployed.
//!
//! `platform` is the set-up, which is not shown, and `cast` is the file. The run fails unless it went as its captions say.

mod cast;
mod platform;

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};

use self::cast::Cast;
use self::platform::Platform;
use crate::interrupt::Interrupt;

const FIX: &str = "kubectl set image deployment/web -n shop web=example.com/web:1.2.1";
const RECONCILE: &str =
    "kubectl annotate kustomization/web -n flux-system reconcile.fluxcd.io/requestedAt=now";
const KEPT: &str = "kubectl reverser status | grep ^Kept";
const LIVE_VALUE: &str = r#"kubectl get deployment/web -n shop -o jsonpath='{..image}{"\n"}'"#;
const COMMIT: &str = "git pull -q && git show --format='%h %an: %s' -U1";
const STATUS: &str = "kubectl reverser status -n shop";
const GENERATION: &str = "kubectl get deployment/web -n shop -o jsonpath={.metadata.generation}";

/// Makes the run, and writes it to `output` as an asciicast.
pub(super) fn run(output: &Path, interrupt: &Interrupt) -> Result<()> {
    let mut platform = Platform::start(interrupt)?;
    let cast = record(&platform).with_context(|| platform.explain())?;
    platform.stop()?;
    fs::write(output, cast.finish()).with_context(|| format!("cannot write {}", output.display()))
}

fn record(platform: &Platform) -> Result<Cast> {
    let mut cast = Cast::default();
    let show = |cast: &mut Cast, command: &str, expected: &[&str]| {
        let printed = platform.run(command)?;
        for text in expected {
            ensure!(printed.contains(text), "no {text:?} in {printed}");
        }
        cast.command(command, &printed);
        Ok(())
    };

    cast.caption("Flux deploys the shop from Git. Alice fixes it in the cluster.");
    show(&mut cast, FIX, &[])?;
    let generation = platform.run(GENERATION)?;

    cast.caption("Flux runs with the old commit, and the edited field is kept.");
    show(&mut cast, RECONCILE, &[])?;
    platform.wait_to_read(KEPT, "shop/web")?;
    show(&mut cast, KEPT, &["shop/web"])?;
    show(&mut cast, LIVE_VALUE, &["web:1.2.1"])?;

    platform.wait_to_read(STATUS, "deployed from")?;
    cast.caption("A little later, the fix is in Git under her name, and Flux has deployed it.");
    show(&mut cast, COMMIT, &["alice: ", "1.2.1"])?;
    show(&mut cast, STATUS, &["deployed from"])?;

    // Even a brief revert would have raised the generation.
    ensure!(
        platform.run(GENERATION)? == generation,
        "the fix did not stay live"
    );
    Ok(cast)
}
