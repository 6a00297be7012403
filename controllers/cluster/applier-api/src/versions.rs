//! Tells a missing object from one of an older Flux, whose API version differs. The API server answers 404 for both.

use serde_json::Value;

use crate::client::{Api, ApiError, Resource, items, text};

impl Api {
    /// Turns "not found" into a rejection if the cluster serves a kind of Flux only in other versions.
    pub(crate) async fn unless_unserved(
        &self,
        resource: Resource,
        answer: Result<Value, ApiError>,
    ) -> Result<Value, ApiError> {
        if let Err(ApiError::NotFound(subject)) = &answer
            && resource.group().ends_with(".toolkit.fluxcd.io")
            && let Some(served) = self.only_other_version(resource).await
        {
            let cause = format!(
                "the cluster serves {} as {served}, and only {} is read; upgrade Flux",
                resource.kind, resource.api_version
            );
            return Err(ApiError::Rejected(subject.clone(), cause));
        }
        answer
    }

    async fn only_other_version(&self, resource: Resource) -> Option<String> {
        let group = self.discover(resource.group()).await?;
        let versions = items(&group["versions"]).filter_map(|it| text(&it["groupVersion"]));
        let mut versions = Vec::from_iter(versions.map(str::to_owned));
        // Ours is asked first, since it nearly always has the kind.
        versions.sort_by_key(|version| version != resource.api_version);

        for version in versions {
            let served = self.discover(&version).await?;
            if items(&served["resources"]).any(|it| it["name"] == resource.plural) {
                return (version != resource.api_version).then_some(version);
            }
        }
        None
    }

    async fn discover(&self, path: &str) -> Option<Value> {
        let answer = self.get_path("discovery", &format!("/apis/{path}")).await;
        answer.ok()
    }
}
