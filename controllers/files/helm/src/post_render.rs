//! Applies our patches among the post-renderers of a HelmRelease to Helm's output.
//!
//! A render then has the fields that they override, like the manifest that Helm stores.

use model::IssueKind;
use routes::PostRenderers;
use serde_json::Value;

use crate::Failure;

const SEPARATOR: &str = "\n---\n";

/// Returns the object of a document, if it has exactly one.
fn object_in(document: &str) -> Option<Value> {
    let [object] = yaml::values(&format!("{document}\n"))
        .ok()?
        .try_into()
        .ok()?;
    object["metadata"]["name"].is_string().then_some(object)
}

/// Returns the objects of an output as a post-renderer gets them, which is without hooks.
pub fn post_renderer_input(output: &str) -> Vec<Value> {
    output.split(SEPARATOR).filter_map(input_in).collect()
}

fn input_in(document: &str) -> Option<Value> {
    object_in(document).filter(|it| it["metadata"]["annotations"]["helm.sh/hook"].is_null())
}

/// Returns the output with the final form of each object that a patch of ours is for.
///
/// # Errors
/// Fails if the post-renderers do.
pub fn post_render(output: String, renderers: &PostRenderers) -> Result<String, Failure> {
    if !renderers.has_own_patch() {
        return Ok(output);
    }
    let mut documents = Vec::from_iter(output.split(SEPARATOR).map(str::to_owned));
    let inputs = documents.iter().enumerate();
    let (positions, objects): (Vec<_>, Vec<_>) = inputs
        .filter_map(|(at, text)| Some((at, input_in(text)?)))
        .unzip();
    let results = renderers.apply(&objects).ok_or_else(|| Failure {
        issue: IssueKind::HelmRenderFailed,
        is_transient: false,
        message: "its postRenderers do not apply to the output of its chart".to_owned(),
        remedy: "correct or remove their patches".to_owned(),
        output: Some("a post-renderer fails".to_owned()),
    })?;

    for (at, result) in positions.into_iter().zip(results) {
        if let Some(fields) = result.as_object().filter(|_| renderers.overrides(&result)) {
            let source = documents[at]
                .lines()
                .find(|it| it.starts_with("# Source: "));
            documents[at] = format!(
                "{}\n{}",
                source.unwrap_or_default(),
                yaml::canonical(fields)
            );
        }
    }
    Ok(documents.join(SEPARATOR))
}
