//! `crds/yaml` links to the CRDs of the chart.

use std::path::{Path, PathBuf};

pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("the crate lies in the repository")
        .to_owned()
}

#[test]
fn the_yaml_directory_has_every_crd_and_nothing_else() {
    let (directory, files) = (repository().join("crds/yaml"), crds::files());
    for (path, content) in &files {
        let link = directory.join(Path::new(path).file_name().unwrap());
        let is_current = std::fs::read_to_string(&link).is_ok_and(|read| read == *content);
        assert!(
            is_current,
            "run `cargo xtask generate`, and link {} to {path}",
            link.display()
        );
    }
    assert_eq!(directory.read_dir().unwrap().count(), files.len());
}
