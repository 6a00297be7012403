//! Reads the `UserInfo` of an audit event or an admission review. Pure.

use model::{AccessDetails, Identity};

use crate::AuthorMapping;
use crate::json::Json;

const DISPLAY_NAME_KEY: &str = "configbutler.ai/claims/display-name";
const EMAIL_KEY: &str = "configbutler.ai/claims/email";
/// The longest string that is kept.
pub(crate) const MAX_STRING_BYTES: usize = 1024;

/// Returns `None` for a user without a usable name.
pub(crate) fn identity(user: Json<'_>, mapping: &AuthorMapping) -> Option<Identity> {
    let [username, uid, groups, extra] = user.pick(["username", "uid", "groups", "extra"]);
    let first = |key: &str| bounded(extra.get(key).elements().next()?.string());
    let identity = Identity {
        display_name: first(DISPLAY_NAME_KEY),
        email: first(EMAIL_KEY),
        groups: groups.elements().map(Json::string).collect(),
        access_details: AccessDetails::new(
            bounded(uid.string()).unwrap_or_default(),
            extra.parse().unwrap_or_default(),
        ),
        ..Identity::named(bounded(username.string()).filter(|name| !name.is_empty())?)
    };
    Some(mapping.apply(identity, &first))
}

pub(crate) fn bounded(text: String) -> Option<String> {
    (text.len() <= MAX_STRING_BYTES).then_some(text)
}
