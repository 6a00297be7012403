//! The earlier commits that the suites `rolling-update` and `upgrade-of-edits` check out and build.

use std::path::{Path, PathBuf};
use std::{env, fs};

fn checkout() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/previous")
}

pub(crate) fn chart() -> PathBuf {
    let chart = checkout().join("charts/gitops-reverser");
    assert!(chart.is_dir(), "no earlier chart: run the suite");
    chart
}

pub(crate) fn operator() -> PathBuf {
    let built = checkout().join("target/debug/gitops-reverser");
    let previous = env::var_os("PREVIOUS_OPERATOR").map_or(built, PathBuf::from);
    let current = e2e::operator::program().unwrap();
    assert!(
        fs::read(&previous).expect("no earlier binary: run the suite, or set PREVIOUS_OPERATOR")
            != fs::read(current).unwrap(),
        "PREVIOUS_OPERATOR is identical to the current binary"
    );
    previous
}

pub(crate) fn operator_before_the_ledger() -> PathBuf {
    let built = checkout().with_file_name("before-the-ledger/target/debug/gitops-reverser");
    assert!(built.is_file(), "no earlier binary: run the suite");
    built
}
