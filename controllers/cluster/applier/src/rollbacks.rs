//! Follows which HelmReleases of the operator's own cluster Flux has rolled back, so that the webhook can warn at once.
//!
//! It decides nothing: a plan reads the release itself.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use applier_api::client::{HELM_RELEASE, Reference};
use applier_api::run::{Objects, Status};
use futures::StreamExt as _;
use kube::api::{Api, ApiResource, DynamicObject, GroupVersionKind};
use kube::runtime::{WatchStreamExt as _, watcher};
use model::{ApplierOwner, ResourceId};
use serde_json::Value;

const PAGE_SIZE: u32 = 100;

/// The rolled-back releases, with their objects. Cheap to clone. It has a lock, because the webhook cannot wait for an actor.
#[derive(Clone, Default)]
pub struct Rollbacks(Arc<Mutex<Releases>>);

type Releases = BTreeMap<ApplierOwner, Objects>;

impl Rollbacks {
    pub fn is_empty(&self) -> bool {
        self.releases().is_empty()
    }

    pub fn contains(&self, release: &ApplierOwner) -> bool {
        self.releases().contains_key(release)
    }

    /// Returns the one that has an object in its inventory. Older versions of Flux record none.
    pub fn release_of(&self, id: &ResourceId, kind: &str) -> Option<ApplierOwner> {
        let releases = self.releases();
        let mut listing = releases.iter().filter(|(_, objects)| {
            matches!(objects, Objects::Inventory(inventory) if inventory.contains(id, kind))
        });
        listing.next().map(|(release, _)| release.clone())
    }

    /// Watches until it is dropped. Without Flux or the right to watch, it knows no rollback.
    pub async fn follow(self, client: kube::Client) {
        let kind = GroupVersionKind::gvk("helm.toolkit.fluxcd.io", "v2", HELM_RELEASE.kind);
        let api = Api::<DynamicObject>::all_with(client, &ApiResource::from_gvk(&kind));
        let config = watcher::Config::default().page_size(PAGE_SIZE);
        let mut events = std::pin::pin!(watcher(api, config).default_backoff());
        let mut listed = Releases::new();
        while let Some(event) = events.next().await {
            match event {
                Ok(watcher::Event::Init) => listed.clear(),
                Ok(watcher::Event::InitApply(release)) => note(&mut listed, &status_of(&release)),
                Ok(watcher::Event::InitDone) => *self.releases() = std::mem::take(&mut listed),
                Ok(watcher::Event::Apply(release)) => {
                    let status = status_of(&release);
                    note(&mut self.releases(), &status);
                }
                Ok(watcher::Event::Delete(release)) => {
                    let owner = status_of(&release).run.owner;
                    self.releases().remove(&owner);
                }
                // Its text may quote an object that cannot be read, with its values.
                Err(_) => {
                    tracing::debug!("cannot watch HelmReleases, so kubectl warns of no rollback");
                }
            }
        }
    }

    fn releases(&self) -> MutexGuard<'_, Releases> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn status_of(release: &DynamicObject) -> Status {
    let object = serde_json::to_value(release).unwrap_or(Value::Null);
    Status::of(&Reference::of(HELM_RELEASE, &object), &object)
}

fn note(releases: &mut Releases, status: &Status) {
    match status.is_rolled_back {
        true => releases.insert(status.run.owner.clone(), status.objects.clone()),
        false => releases.remove(&status.run.owner),
    };
}
