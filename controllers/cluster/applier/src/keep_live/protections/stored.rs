//! Encodes the protections for the next process. This is a stored format.

use model::{Millis, ResourceId, TargetKey};
use serde::{Deserialize, Serialize};

use super::edit::Stage;
use super::object::{Object, RECOVERY_TIMEOUT};
use super::{Protections, Target};

const VERSION: u32 = 1;
/// The API server allows a Secret 1 MiB.
const MAX_BYTES: usize = 900 << 10;

#[derive(Serialize, Deserialize)]
struct Stored {
    version: u32,
    objects: Vec<Entry>,
}

#[derive(Serialize, Deserialize)]
struct Entry {
    target: TargetKey,
    timeout: Millis,
    id: ResourceId,
    object: Object,
}

/// What is stored. Not `Debug`, because an applier may have put a secret into an old value.
#[derive(PartialEq, Eq)]
pub(in crate::keep_live) struct Encoded {
    pub(in crate::keep_live) bytes: Vec<u8>,
    /// How many protected objects did not fit.
    pub(in crate::keep_live) left_out: usize,
}

impl Protections {
    /// Leaves out the largest objects until the rest fits, so that one cannot crowd the others out.
    pub(in crate::keep_live) fn encode(&self) -> Encoded {
        let mut entries = Vec::new();
        for (key, target) in &self.targets {
            for (id, object) in target.objects.iter().filter(|(_, it)| outlasts_restart(it)) {
                let entry = Entry {
                    target: key.clone(),
                    timeout: target.timeout,
                    id: id.clone(),
                    object: object.clone(),
                };
                entries.push((json(&entry).len() + 1, entry));
            }
        }
        entries.sort_by_key(|(size, entry)| (!entry.object.is_protected(), *size));

        let (mut objects, mut total, mut left_out) = (Vec::new(), 0, 0);
        for (size, entry) in entries {
            if total + size <= MAX_BYTES {
                total += size;
                objects.push(entry);
            } else {
                left_out += usize::from(entry.object.is_protected());
            }
        }
        let stored = Stored {
            version: VERSION,
            objects,
        };
        Encoded {
            bytes: json(&stored),
            left_out,
        }
    }

    /// Replaces everything by what another process has stored. The error has no part of that.
    pub(in crate::keep_live) fn restore(
        &mut self,
        now: Millis,
        bytes: &[u8],
    ) -> Result<(), &'static str> {
        let stored = serde_json::from_slice::<Stored>(bytes).ok();
        let stored = stored.filter(|stored| stored.version == VERSION);
        let stored = stored.ok_or("it is damaged, or from a newer release")?;

        self.targets.clear();
        for mut entry in stored.objects {
            entry.object.restore(now);
            let target = self.targets.entry(entry.target).or_insert(Target {
                timeout: entry.timeout,
                restored_until: Some(now + RECOVERY_TIMEOUT),
                ..Target::default()
            });
            target.objects.insert(entry.id, entry.object);
        }
        Ok(())
    }
}

/// The journal has the other unpushed edits, and they need only their fetch.
fn outlasts_restart(object: &Object) -> bool {
    let mut edits = object.edits.iter();
    object.is_unfinished()
        || object.repair.is_some()
        || edits.any(|it| matches!(it.stage, Stage::Proposed(..)))
}

fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value)
        .expect("because names, numbers and JSON values can be written as JSON")
}
