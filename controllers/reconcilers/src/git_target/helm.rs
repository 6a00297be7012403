//! What `spec.helm` needs besides the target: the administrator's consent, and the login for its charts.

use std::sync::Arc;

use crds::GitTarget;
use k8s_openapi::api::core::v1::Secret;
use policy::TargetProblem;
use supervisor::{ChartLogin, ChartPrefix, MirrorOrder};

use super::admission;
use crate::context::Context;
use crate::failure::Failure;
use crate::object_key::NamespacedName;
use crate::settings::Settings;

/// The target's login, if it has one, or why it cannot use Helm.
pub(super) type HelmAccess = Result<Option<ChartLogin>, TargetProblem>;

/// Drops `spec.helm` from a target with `spec.appliers` if the operator may not render. Only its charts go uncovered then.
pub(super) fn as_allowed(mut target: Arc<GitTarget>, settings: &Settings) -> Arc<GitTarget> {
    if !settings.helm_enabled && target.spec.appliers.is_some() && target.spec.helm.is_some() {
        Arc::make_mut(&mut target).spec.helm = None;
    }
    target
}

/// No Secret is read for a target that is not admitted. A running one keeps its login while the API server fails.
pub(super) async fn access(
    context: &Context,
    object_key: &NamespacedName,
    target: &Arc<GitTarget>,
    running: Option<&MirrorOrder>,
) -> Result<HelmAccess, Failure> {
    let Some(helm) = target_config::helm(target) else {
        return Ok(Ok(None));
    };
    if !context.settings.helm_enabled {
        return Ok(Err(TargetProblem::HelmNotEnabled));
    }
    let Some(reference) = &helm.secret_ref else {
        return Ok(Ok(None));
    };
    if let Err(problem) = admission::admitted(&context.stores, object_key, Arc::clone(target)) {
        return Ok(Err(problem));
    }
    let secret = match NamespacedName::named(object_key.namespace.as_str(), &reference.name) {
        Some(at) => context.secret(&at).await,
        None => Ok(None),
    };
    let login = match secret {
        Ok(Some(secret)) => login(&secret),
        Ok(None) => {
            Err("does not exist; create it with the keys url, username and password".to_owned())
        }
        Err(failure) if failure.is_forbidden() => {
            Err("may not be read; grant the operator get on it".to_owned())
        }
        Err(failure) => return running.map(|it| Ok(it.chart_login.clone())).ok_or(failure),
    };
    Ok(login.map(Some).map_err(|problem| {
        TargetProblem::InvalidConfig(vec![format!(
            "spec.helm.secretRef: Secret {} {problem}",
            reference.name
        )])
    }))
}

fn login(secret: &Secret) -> Result<ChartLogin, String> {
    let text = |key: &str| {
        let bytes = secret.data.as_ref().and_then(|it| it.get(key));
        // A value from a file ends with a line break.
        let text =
            bytes.and_then(|it| Some(str::from_utf8(&it.0).ok()?.trim_end_matches(['\r', '\n'])));
        text.filter(|it| !it.is_empty())
            .map(str::to_owned)
            .ok_or_else(|| format!("has no text under the key {key}; add it"))
    };
    let prefix = |key: &str| {
        let prefix = text(key)?.parse::<ChartPrefix>();
        prefix.map_err(|allowed| format!("has an invalid {key}; use {allowed}"))
    };
    let has_token_url = secret
        .data
        .as_ref()
        .is_some_and(|it| it.contains_key("tokenUrl"));
    Ok(ChartLogin {
        url: prefix("url")?,
        token_url: has_token_url.then(|| prefix("tokenUrl")).transpose()?,
        username: text("username")?,
        password: text("password")?.into(),
    })
}

#[cfg(test)]
mod tests {
    use k8s_openapi::ByteString;

    use super::*;

    #[test]
    fn a_login_needs_its_three_keys_and_no_problem_quotes_them() {
        let read = |url: &str, password: &str| {
            let data = [("url", url), ("username", "ci"), ("password", password)];
            let data = data.map(|(key, value)| (key.to_owned(), ByteString(value.into())));
            login(&Secret {
                data: Some(data.into()),
                ..Secret::default()
            })
        };
        assert_eq!(
            read("oci://example.org/a\n", "pass \n")
                .unwrap()
                .password
                .expose(),
            "pass "
        );
        assert!(
            read("oci://example.org/a", "")
                .unwrap_err()
                .contains("key password")
        );
        assert!(!read("hunter2", "pass").unwrap_err().contains("hunter2"));
    }

    #[test]
    fn a_login_may_name_its_token_service() {
        let read = |token_url: &str| {
            let data = [
                ("url", "oci://registry.example.org"),
                ("tokenUrl", token_url),
                ("username", "ci"),
                ("password", "pass"),
            ];
            let data = data.map(|(key, value)| (key.to_owned(), ByteString(value.into())));
            login(&Secret {
                data: Some(data.into()),
                ..Secret::default()
            })
        };
        let url = "https://example.org/jwt/auth";
        assert_eq!(read(url).unwrap().token_url, url.parse().ok());
        assert!(
            read("example.org")
                .unwrap_err()
                .contains("invalid tokenUrl")
        );
    }
}
