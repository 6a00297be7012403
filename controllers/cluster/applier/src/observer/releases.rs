//! Decides whether the release of a HelmRelease or an Application may have its values in the folder.

use applier_api::client::Api;
use applier_api::installer::{self, Installer};
use model::{ApplierOwner, ApplierRole};
use tokio::time::Instant;

use super::Observer;
use super::read::Unread;

impl Observer {
    /// It may, unless another folder's applier applies its document. The planner then looks for it in the folder.
    pub(super) async fn look_up_release(&mut self, owner: &ApplierOwner) -> Result<(), Unread> {
        // The coverage decides about an Application.
        let has_roots = self.subject.roots.is_some();
        if has_roots && owner.kind().is_some() {
            return Ok(());
        }

        let api = Api(self.state.borrow().clients.source.clone());
        let may_be_own = match installer::read(&api, owner).await.map_err(Unread::Failed)? {
            Installer::Unknown if self.state.borrow().releases.contains_key(owner) => return Ok(()),
            // A HelmRelease may be in another cluster.
            Installer::Unknown => matches!(owner, ApplierOwner::HelmRelease { .. }),
            Installer::NoCarrier => false,
            Installer::AppliedBy(None) => !has_roots,
            Installer::AppliedBy(Some(parent)) => self.applies_folder(&parent).await?,
        };
        self.set_role(owner, may_be_own);
        Ok(())
    }

    /// Wakes no watch: they wait until the mark's own lookup ends.
    fn set_role(&self, owner: &ApplierOwner, may_be_own: bool) {
        self.state.send_if_modified(|state| {
            let role = if may_be_own {
                ApplierRole::Own
            } else {
                ApplierRole::Other
            };
            state.releases.insert(owner.clone(), role);
            false
        });
    }

    async fn applies_folder(&mut self, owner: &ApplierOwner) -> Result<bool, Unread> {
        if let Some(last_known) = self.state.borrow().last_known() {
            return Ok(owner.kind().is_some() && last_known.role(owner) == ApplierRole::Own);
        }
        if let ApplierOwner::Flux { .. } = owner {
            self.set_role(owner, false);
        }
        if owner.kind().is_some() && self.state.borrow().needs_read(owner, Instant::now()) {
            self.look_up(owner).await?;
        }
        let state = self.state.borrow();
        Ok(state
            .findings
            .appliers
            .get(owner)
            .is_some_and(|it| it.role() == ApplierRole::Own))
    }
}
