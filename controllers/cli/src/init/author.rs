//! Shows the author line that the caller's own edits will get.

use attribution::AuthorMapping;
use model::{Author, Signature};
use serde_json::Value;

use super::configuration::Configuration;
use super::script::Script;
use crate::cluster::Cluster;
use crate::operator::Operator;

/// `stored` is the existing target.
pub(super) fn note(
    cluster: &Cluster,
    configuration: &Configuration,
    stored: Option<&Value>,
    script: &mut Script,
) {
    let operator = Operator::find(cluster, Some(&configuration.kube_provider.namespace))
        .ok()
        .flatten();
    let rules = operator.as_ref().and_then(|it| it.flag("author-mapping"));
    let mapping: AuthorMapping = rules.and_then(|it| it.parse().ok()).unwrap_or_default();
    let Some(user) = cluster
        .user_info()
        .ok()
        .and_then(|it| mapping.identity_of(&it.to_string()))
    else {
        return;
    };

    let mut specs = [&configuration.target.spec]
        .into_iter()
        .chain(stored.map(|it| &it["spec"]));
    let domain = specs.find_map(|spec| spec["commit"]["emailDomain"].as_str());
    let Signature { name, email } = Author::Actor(user).signature_in(&Signature::default(), domain);
    let doubt = match operator {
        Some(_) => "",
        None => ", unless the operator has a rule for you",
    };

    script.note(&format!(
        "Your edits get the author {name} <{email}>{doubt}."
    ));
    if email.ends_with(".local") {
        script.comment("If the Git host needs real addresses, pass --email-domain and --committer, or set the chart's value attribution.authorMapping.");
    }
}
