//! Diagnostics for a failed scenario.

use std::fs;
use std::path::Path;

use super::client::{BRANCH_STATUS, CONFIG_MAP};
use super::folder::Folder;

/// Writes `report.txt`, and copies the shared logs, which are removed when the test process ends.
pub(super) fn write(folder: &Folder) {
    let mut report = format!("{:#?}\n", folder.operations());
    for path in [
        folder.claim_path(),
        folder.target_path(),
        folder.path(BRANCH_STATUS),
        folder.applier_path(),
    ] {
        report += &match folder.suite.client.get(&path) {
            Ok(object) => format!("{path}: {:#}\n", object["status"]),
            Err(error) => format!("{error}\n"),
        };
    }
    report += &format!("{:#?}\n", folder.warnings().unwrap_or_default());
    let live = folder.cluster().get(&CONFIG_MAP.collection(&folder.name));
    report += &format!("{}\n", live.unwrap_or_default());
    let log = ["log", "--patch", "--format=%n%h %aI %an: %s", "main"];
    report += &folder.repository.git(&log).unwrap_or_default();
    folder.workbench.write("report.txt", report).ok();
    let to = folder.workbench.folder();
    copy_logs(folder.suite.env().logs(), to);
    copy_logs(folder.suite.applier.logs(), to);
}

fn copy_logs(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).into_iter().flatten().flatten() {
        if entry.path().extension().is_some_and(|end| end == "log") {
            fs::copy(entry.path(), to.join(entry.file_name())).ok();
        }
    }
}
