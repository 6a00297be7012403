//! Random objects and patches for them.

use super::archive::Files;
use super::kinds::{KINDS, Validity};
use super::written::Written;
use crate::rng::Rng;

/// An object and a patch that matches it.
#[derive(Debug, Clone)]
pub struct Patched {
    pub base: Written,
    pub patch: Written,
}

/// Makes an object and a patch.
pub fn patched(rng: &mut Rng) -> Patched {
    let kind = loop {
        let kind = rng.one(&KINDS);
        // Malformed subjects fail in reference resolution, which is not tested here.
        if kind.kind != "RoleBinding" {
            break kind;
        }
    };
    Patched {
        base: kind.object(rng, Validity::Malformed, "it"),
        patch: kind.patch(rng, Validity::Malformed, "it"),
    }
}

impl Patched {
    /// Returns the folder in which the object is patched.
    pub fn folder(&self) -> Files {
        let kustomization = "resources: [base.yaml]\npatches: [{path: patch.yaml}]\n";
        Files::from([
            ("kustomization.yaml".to_owned(), kustomization.into()),
            ("base.yaml".to_owned(), self.base.yaml().into()),
            ("patch.yaml".to_owned(), self.patch.yaml().into()),
        ])
    }
}
