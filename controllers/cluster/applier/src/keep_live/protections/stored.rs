//! Encodes the protections as one text, for a replica of an earlier release. This is a stored format.
//!
//! Version 1 has the values, and version 2 keyed digests in their place. `texts` has version 3.

use model::keep_live::DigestKey;
use serde::{Deserialize, Serialize};

use super::snapshot::{Entry, Snapshot};
use crate::keep_live::earlier_replicas::Format;

pub(super) const DAMAGED: &str = "it is damaged, or from a newer release";
const PLAIN_VERSION: u32 = 1;
const DIGEST_VERSION: u32 = 2;
/// For both versions together. The API server allows a Secret 1 MiB.
const MAX_BYTES: usize = 900 << 10;

/// The protections in one version. Not `Debug`, because an applier may have put a secret into an old value.
#[derive(Serialize, Deserialize)]
pub(in crate::keep_live) struct Stored {
    version: u32,
    /// Identifies the key of the digests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    key: Option<String>,
    /// Whether version 2 has objects that this lacks.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_partial: bool,
    pub(super) objects: Vec<Entry>,
}

/// The two texts of the store.
pub(in crate::keep_live) struct Encoded {
    pub(in crate::keep_live) digests: Vec<u8>,
    pub(in crate::keep_live) plain: Vec<u8>,
    /// How many protected objects did not fit.
    pub(in crate::keep_live) left_out: usize,
}

impl Encoded {
    /// Returns the texts without objects. If there were none at all, an earlier release would keep those that it read last.
    pub(in crate::keep_live) fn empty() -> Self {
        Self {
            digests: json(&Stored::empty(DIGEST_VERSION)),
            plain: json(&Stored::empty(PLAIN_VERSION)),
            left_out: 0,
        }
    }
}

impl Snapshot {
    /// Leaves out the largest objects until the rest fits, so that one cannot crowd the others out.
    pub(in crate::keep_live) fn encode(&self, key: &DigestKey) -> Encoded {
        let mut forms = Vec::from_iter(self.entries.iter().map(|entry| self.forms_of(entry, key)));
        forms.sort_by_key(|form| (!form.digests.object.is_protected(), form.size));

        let [mut digests, mut plain] = [DIGEST_VERSION, PLAIN_VERSION].map(Stored::empty);
        let (mut total, mut left_out) = (0, 0);
        for form in forms {
            if total + form.size <= MAX_BYTES {
                total += form.size;
                digests.objects.push(form.digests);
                plain.objects.extend(form.plain);
            } else {
                left_out += usize::from(form.digests.object.is_protected());
            }
        }
        digests.key = Some(key.tag());
        plain.is_partial = plain.objects.len() < digests.objects.len();
        Encoded {
            digests: json(&digests),
            plain: json(&plain),
            left_out,
        }
    }

    fn forms_of(&self, entry: &Entry, key: &DigestKey) -> Forms {
        let mut digests = entry.clone();
        // An earlier release would take a restored digest for a value, and report its edit as reverted.
        let has_values = digests.fields_mut().all(|field| !field.is_concealed());
        digests.fields_mut().for_each(|field| field.conceal(key));

        let plain = (self.format == Format::Values && has_values).then(|| entry.clone());
        let both = std::iter::once(&digests).chain(&plain);
        Forms {
            size: both.map(|form| json(form).len() + 1).sum(),
            digests,
            plain,
        }
    }
}

/// One object in each version.
struct Forms {
    digests: Entry,
    plain: Option<Entry>,
    size: usize,
}

impl Stored {
    /// Reads version 1 if that has everything, so that its values can be passed on to an earlier release. The error
    /// has no part of the texts.
    pub(in crate::keep_live) fn decode(
        plain: &[u8],
        digests: Option<&[u8]>,
    ) -> Result<Self, &'static str> {
        let read = |bytes: &[u8], version: u32| {
            let stored = serde_json::from_slice::<Self>(bytes).ok();
            stored.filter(|stored| stored.version == version)
        };
        read(plain, PLAIN_VERSION)
            .filter(|stored| !stored.is_partial)
            .or_else(|| read(digests?, DIGEST_VERSION))
            .ok_or(DAMAGED)
    }

    /// Returns whether it has to be [unlocked](Self::unlock) before it is restored.
    pub(in crate::keep_live) fn needs_key(&self) -> bool {
        self.key.is_some()
    }

    /// Gives the digests their key. With another one, every edit would seem to be reverted.
    pub(in crate::keep_live) fn unlock(&mut self, key: &DigestKey) -> Result<(), &'static str> {
        if self.key != Some(key.tag()) {
            return Err("it was written with another fingerprint key");
        }
        let fields = self.objects.iter_mut().flat_map(Entry::fields_mut);
        fields.for_each(|field| field.assume_concealed(key));
        Ok(())
    }

    pub(super) fn with_digests(key: Option<String>, objects: Vec<Entry>) -> Self {
        Self {
            key,
            objects,
            ..Self::empty(DIGEST_VERSION)
        }
    }

    fn empty(version: u32) -> Self {
        Self {
            version,
            key: None,
            is_partial: false,
            objects: Vec::new(),
        }
    }
}

pub(super) fn json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value)
        .expect("because names, numbers and JSON values can be written as JSON")
}
