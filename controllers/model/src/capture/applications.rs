//! Captures the Applications that a set generates, although a controller owns them: people edit them in Argo CD's UI.

use serde_json::Value;

use super::Capture;
use crate::{ApplierOwner, DesiredObject, LeftOut, LiveObject, ServedType};

fn is_application(served: &ServedType) -> bool {
    (&*served.type_id.group, served.kind.as_str()) == ("argoproj.io", "Application")
}

impl Capture {
    /// Like [`sanitize`](crate::sanitize::sanitize). A generated Application counts as an object of its own application.
    pub(super) fn sanitize_owned(&self, live: &LiveObject) -> Result<DesiredObject, LeftOut> {
        let left_out = crate::sanitize::sanitize(live);
        let is_generated = matches!(&left_out, Err(LeftOut::ControllerOwned { owner }) if owner.starts_with("ApplicationSet/"));
        if !self.edits_applications || !is_generated || !is_application(&live.served) {
            return left_out;
        }

        let mut unowned = live.clone();
        let metadata = unowned
            .value
            .get_mut("metadata")
            .and_then(Value::as_object_mut);
        metadata.map(|it| it.remove("ownerReferences"));
        let object = crate::sanitize::sanitize(&unowned)?;

        // Only an Application in Argo CD's own namespace goes by its name alone.
        let (namespace, name) = (object.id().namespace.as_ref(), &object.id().name);
        let home = live
            .value
            .get("status")
            .and_then(|it| it["controllerNamespace"].as_str());
        let instance = match namespace.zip(home) {
            Some((own, home)) if own.as_str() != home => format!("{own}_{name}"),
            _ => name.to_string(),
        };
        Ok(object.with_applier(Some(ApplierOwner::ArgoCd { instance })))
    }
}

impl DesiredObject {
    /// Returns whether it is the Application that its mark names: a generated one, or one that deploys itself.
    pub fn is_own_application(&self) -> bool {
        let names_it =
            |instance: &str| instance.rsplit('_').next() == Some(self.id().name.as_str());
        is_application(self.served())
            && matches!(self.applier(), Some(ApplierOwner::ArgoCd { instance }) if names_it(instance))
    }
}
