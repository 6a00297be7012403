//! One state of one object in another version of its type. Converting is the API server's business (D58).

use std::sync::Arc;

use kube::api::{ListParams, VersionMatch};
use model::sanitize::sanitize;
use model::{Collection, DesiredObject, LiveObject, ResourceId, Scope, Selector, ServedType};

use crate::connection::Connection;
use crate::fault::{Fault, FaultKind};
use crate::settings::Settings;
use crate::watch::connection::KubeCollection;

impl Connection {
    /// Reads the state of an object that a watch delivered once more, in another version. `None` where the server has no
    /// such version, or has forgotten that state and the object was changed since: a later state is somebody else's edit.
    ///
    /// # Errors
    /// Says why the server cannot be asked, in words that are safe to show.
    pub async fn read_as(
        &self,
        object: &DesiredObject,
        version: &str,
        settings: &Settings,
    ) -> Result<Option<DesiredObject>, String> {
        // It comes out of a file and goes into an address.
        if version.is_empty()
            || !version
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        {
            return Ok(None);
        }
        let served = Arc::new(ServedType {
            version: version.to_owned(),
            ..ServedType::clone(object.served())
        });
        let api = KubeCollection::new(self.0.clone(), &around(object.id()), &served, settings);
        match tokio::time::timeout(settings.answer_limit, read(&api, object, served)).await {
            Ok(Err(fault)) if fault.kind == FaultKind::NotServed => Ok(None),
            Ok(read) => read.map_err(|fault| fault.message),
            Err(_) => Err("the API server did not answer in time".to_owned()),
        }
    }
}

/// Lists the one name, because only a list can be asked for an earlier state.
async fn read(
    api: &KubeCollection,
    object: &DesiredObject,
    served: Arc<ServedType>,
) -> Result<Option<DesiredObject>, Fault> {
    let now = ListParams::default().fields(&format!("metadata.name={}", object.id().name));
    let then = now
        .clone()
        .at(object.resource_version())
        .matching(VersionMatch::Exact);
    let mut page = match api.list_with(&then).await {
        Err(fault) if fault.kind == FaultKind::Expired => api.list_with(&now).await?,
        page => page?,
    };
    let read = page
        .objects
        .pop()
        .and_then(|value| sanitize(&LiveObject { served, value }).ok());
    Ok(read.filter(|read| {
        // A status that was written since moves the resourceVersion and leaves the generation.
        let is_same = read.resource_version() == object.resource_version()
            || (object.generation() > 0 && read.generation() == object.generation());
        read.uid() == object.uid() && is_same
    }))
}

/// Returns the smallest collection that holds an object.
fn around(id: &ResourceId) -> Collection {
    Collection {
        type_id: id.type_id.clone(),
        scope: id
            .namespace
            .clone()
            .map_or(Scope::Cluster, Scope::Namespace),
        selector: Selector::everything(),
    }
}
