//! What one live edit costs a running operator in a kustomize overlay, and how that grows with the overlay.
//!
//! Each edit is planned as the branch writer plans it, on the commit that the edit before it made. So a figure includes
//! taking in that commit, finding the input to edit, and verifying the edit.

use std::time::Duration;

use anyhow::{Context as _, Result};
use kustomize::PatchMode;
use manifests::{FileContent, Folder, Intent, Mode};
use model::{FilesInMemory, RepoPath};
use nix::time::ClockId;

use super::kustomize::{deployment, live, policy};

const SIZES: [usize; 2] = [100, 1_000];
/// How many edits are made before any is measured.
const WARM_UP: usize = 2;
/// How many edits are measured; the median is printed.
const EDITS: usize = 21;
/// One in so many objects is a document of the overlay. As many have an `images:` entry, and as many a patch.
const SHARE: usize = 10;

#[derive(Clone, Copy)]
enum Edit {
    Document,
    Image,
    /// A tag of another length moves everything after it in the kustomization.
    LongerImage,
    Patch,
}

const EDITED: [(Edit, &str); 4] = [
    (Edit::Document, "a value of a local document"),
    (Edit::Image, "an image of a base object"),
    (Edit::LongerImage, "the same, with a tag of another length"),
    (Edit::Patch, "a patched value of a base object"),
];

pub(crate) fn run(sizes: &[usize]) -> Result<()> {
    let sizes = if sizes.is_empty() { &SIZES } else { sizes };
    print!("{:<44}", "one live edit, ms of CPU; objects:");
    sizes.iter().for_each(|size| print!(" {size:>9}"));
    println!(" {:>9}", "ratio");
    for (edit, what) in EDITED {
        let costs = sizes.iter().map(|size| measure(edit, *size));
        let costs = costs.collect::<Result<Vec<Duration>>>()?;
        print!("{what:<44}");
        for cost in &costs {
            print!(" {:>9.2}", cost.as_secs_f64() * 1000.0);
        }
        let ratio = costs[costs.len() - 1].div_duration_f64(costs[0]);
        println!(" {ratio:>9.1}");
    }
    Ok(())
}

fn measure(edit: Edit, objects: usize) -> Result<Duration> {
    let mut files = overlay(objects)?;
    let mut policy = policy()?;
    policy.kustomize.patches = PatchMode::Edit;
    let mut folder = Folder::new(policy.folder.clone());
    let mut costs = Vec::new();
    for round in 0..WARM_UP + EDITS {
        let intents = [Intent::whole(live(&edit.object(round))?)];
        let start = thread_time()?;
        let tree = files.tree();
        let outcome = manifests::plan(&mut folder, tree, &intents, &policy, Mode::Explain, None)?;
        costs.push(thread_time()?.saturating_sub(start));
        let [written] = &outcome.edits[..] else {
            anyhow::bail!("expected one edited file: {:?}", outcome.decisions);
        };
        let FileContent::Plain(bytes) = &written.content else {
            anyhow::bail!("{} was not edited", written.path);
        };
        files.put(&written.path, bytes.as_slice());
    }
    let measured = &mut costs[WARM_UP..];
    measured.sort();
    Ok(measured[EDITS / 2])
}

impl Edit {
    /// Returns the live object after the edit of a round.
    fn object(self, round: usize) -> String {
        let object = |at, tag: &str| deployment(at, Some("team"), tag);
        let mode = format!("value: mode-{round}");
        match self {
            Self::Document => object(0, "1").replace("value: fast", &mode),
            Self::Image => object(1, &format!("v{round:03}")),
            Self::LongerImage => object(1, &format!("v{round:0width$}", width = 3 + round % 2)),
            Self::Patch => object(2, "1").replace("value: fast", &mode),
        }
    }
}

/// Returns an overlay that sets a namespace and a label, over a base with one Deployment to a file.
fn overlay(objects: usize) -> Result<FilesInMemory> {
    let mut files = FilesInMemory::default();
    let mut put = |path: String, text: String| -> Result<()> {
        files.put(&RepoPath::new(path)?, text.into_bytes());
        Ok(())
    };
    let [mut base, mut local, mut images, mut patches] = [const { String::new() }; 4];
    for at in 0..objects {
        let name = format!("app-{at:03}");
        let (folder, resources) = match at % SHARE {
            0 => ("overlays/0", &mut local),
            _ => ("base", &mut base),
        };
        put(format!("{folder}/{name}.yaml"), deployment(at, None, "1"))?;
        resources.push_str(&format!("- {name}.yaml\n"));
        if at % SHARE == 1 {
            images.push_str(&format!("- name: {name}\n  newTag: v1\n"));
        } else if at % SHARE == 2 {
            patches.push_str(&format!("- path: {name}-patch.yaml\n"));
            put(format!("overlays/0/{name}-patch.yaml"), patch(&name))?;
        }
    }
    put(
        "base/kustomization.yaml".to_owned(),
        format!("resources:\n{base}"),
    )?;
    let text = format!(
        "namespace: team\nlabels: [{{pairs: {{team: t}}}}]\nresources:\n- ../../base\n{local}images:\n{images}patches:\n{patches}"
    );
    put("overlays/0/kustomization.yaml".to_owned(), text)?;
    Ok(files)
}

fn patch(name: &str) -> String {
    format!(
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: {name}\nspec:\n  template:\n    spec:\n      containers:\n        - name: app\n          env:\n            - name: MODE\n              value: slow\n"
    )
}

fn thread_time() -> Result<Duration> {
    let time = ClockId::CLOCK_THREAD_CPUTIME_ID.now();
    Ok(time.context("cannot read the thread's CPU clock")?.into())
}
