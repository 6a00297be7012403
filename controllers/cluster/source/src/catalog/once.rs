//! Discovery for a command that reads the cluster once.

use super::{Catalog, KindSchema, Policy, Registry, Scan, discovery, schemas};
use crate::connection::Connection;
use crate::settings::Settings;

/// One complete discovery result.
#[derive(Debug)]
pub struct Discovery {
    /// The served types.
    pub catalog: Catalog,
    scan: Scan,
}

impl Discovery {
    /// Returns the groups whose server did not answer, so that the catalog may lack their types.
    pub fn stale_groups(&self) -> impl Iterator<Item = &str> {
        let stale = self.scan.group_versions.iter().filter(|it| !it.current);
        stale.map(|it| it.group.as_str())
    }
}

impl Connection {
    /// Discovers the cluster's types.
    ///
    /// # Errors
    /// Returns a message that is safe to show if a request fails.
    pub async fn discover(&self, settings: &Settings) -> Result<Discovery, String> {
        let scan = discovery::scan(&self.0, settings.answer_limit).await;
        let scan = scan.map_err(|error| error.message)?;
        if !scan.complete {
            return Err("the API server answered only one of /api and /apis".to_owned());
        }
        let mut registry = Registry::default();
        registry.absorb(scan.clone(), 0, settings.removal_grace);
        let catalog = registry.catalog(&Policy {
            sensitivity: settings.sensitivity.clone(),
            excluded_groups: settings.excluded_groups.clone(),
        });
        Ok(Discovery { catalog, scan })
    }

    /// Returns the schemas of the custom kinds in these groups, as far as they can be read.
    pub async fn schemas(
        &self,
        discovery: &Discovery,
        groups: &[&str],
        settings: &Settings,
    ) -> Vec<KindSchema> {
        let mut scan = discovery.scan.clone();
        scan.group_versions
            .retain(|it| groups.contains(&it.group.as_str()));
        let (excluded, known) = (&settings.excluded_groups, schemas::Schemas::default());
        let read = schemas::refresh(&self.0, settings.answer_limit, &scan, excluded, &known);
        read.await.list()
    }
}
