//! Case count and seed of the kustomize tests.

use std::env;
use std::str::FromStr;

use anyhow::{Context, Result};

use crate::rng::Rng;

/// The default number of folders per test.
const CASES: usize = 100;
const SEED: u64 = 20_261_130;

#[derive(Debug, Clone, Copy)]
pub struct Effort {
    pub cases: usize,
    pub seed: u64,
}

impl Effort {
    /// Reads `KUSTOMIZE_CASES` and `KUSTOMIZE_SEED`, where they are set.
    pub fn from_environment() -> Result<Self> {
        Ok(Self {
            cases: number("KUSTOMIZE_CASES", CASES)?,
            seed: number("KUSTOMIZE_SEED", SEED)?,
        })
    }

    pub fn rng(self) -> Rng {
        Rng::new(self.seed)
    }
}

/// Reads a number from an environment variable.
pub fn number<N: FromStr<Err: std::error::Error + Send + Sync + 'static>>(
    name: &str,
    otherwise: N,
) -> Result<N> {
    match env::var(name) {
        Ok(text) => text
            .parse()
            .with_context(|| format!("{name} is not a number")),
        Err(_) => Ok(otherwise),
    }
}
