//! Gives a value that Git already sets the text of a parameter, as when somebody overrides it in Argo CD's UI.

use serde_json::{Value, json};

use super::check::{changes, merged};
use super::write::stop;
use super::{HiddenValues, Release, Stop, Target, Workspace};
use crate::search::choose;
use crate::{Parameter, Values};

impl Workspace<'_> {
    /// Returns the layers of a release, and the values that have these parameters in them.
    ///
    /// # Errors
    /// Fails with the reason if Git lacks one of the values, or no layer takes it.
    pub fn with_parameters(
        &self,
        release: &Release,
        parameters: &[Parameter],
    ) -> Result<(Target, Values), Stop> {
        let hidden = HiddenValues {
            values: &Value::Null,
            are_complete: release.unread_source().is_none(),
        };
        let target = self.target(release, hidden)?;
        let (in_git, mut values) = (merged(release), target.values.clone());

        for parameter in parameters {
            let mut alone = json!({});
            parameter.apply(&mut alone);
            let keys = changes(&json!({}), &alone, &[]).pop().unwrap_or_default().0;
            let [old, new] = [&in_git, &alone].map(|it| keys.iter().fold(it, |map, key| &map[key]));

            // An empty value is the place for one that stays out of Git.
            let is_set = |it: &Value| {
                it.is_number() || it.is_boolean() || it.as_str().is_some_and(|it| !it.is_empty())
            };
            if !is_set(old) || !is_set(new) {
                return Err(stop(
                    "Git does not set that value, so it may be a secret",
                    "add the value in Git",
                ));
            }
            if routes::has_new_action(old, new) || parameter.value.contains('$') {
                return Err(stop(
                    "it has a {{ or a $, which Argo CD or the chart could evaluate",
                    "make the change in Git",
                ));
            }

            match choose(&target.layers, &values.layers, &keys) {
                _ if old == new => {}
                (_, Some(obstacle)) => return Err(stop(obstacle.reason, &obstacle.remedy)),
                (at, None) => parameter.apply(&mut values.layers[at]),
            }
        }
        Ok((target, values))
    }
}
