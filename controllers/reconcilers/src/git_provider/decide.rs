//! Decides the conditions of a GitProvider.

use std::time::Duration;

use crds::conditions::Reason;
use crds::git_provider::GitProviderStatus;
use policy::{ConditionSet, Verdict};

use super::observe::Observed;
use crate::convert::{conditions, times};
use crate::known_keys::KeyCheck;
use crate::remote_access::AccessError;
use crate::signing::SigningError;

/// The result of the decide step.
#[derive(Debug, PartialEq)]
pub(super) struct Decision {
    pub(super) status: GitProviderStatus,
    pub(super) next: Duration,
}

pub(super) fn decide(observed: &Observed, steady: Duration, converging: Duration) -> Decision {
    let before = observed.object.status.clone().unwrap_or_default();
    let generation = observed.object.metadata.generation;
    let mut set = evaluate(observed);
    let known_keys = key_check(observed, &before).map(|check| check.note(&mut set));
    let mut status = GitProviderStatus {
        conditions: conditions::finish(&set, &before.conditions, generation, observed.now),
        observed_generation: generation,
        known_keys: known_keys.unwrap_or_default(),
        ..before
    };
    if let Some(request) = &observed.request {
        status.last_handled_reconcile_at = Some(request.clone());
    }
    let next = match &observed.proof {
        Ok(proof) => {
            if proof.result.is_ok() {
                status.last_verified_at = Some(times::time(proof.at));
            }
            // The Secret is read again soon while something is wrong, so a new one is found.
            proof
                .valid_for(steady, converging)
                .min(if proof.result.is_ok() {
                    steady
                } else {
                    converging
                })
        }
        Err(_) => converging,
    };
    let signing = observed.signing.as_ref();
    status.signing_public_key = signing.and_then(|signing| signing.as_ref().ok().cloned());
    let next = match signing {
        Some(Err(_)) => next.min(converging),
        Some(Ok(_)) | None => next,
    };
    Decision { status, next }
}

fn evaluate(observed: &Observed) -> ConditionSet {
    let mut set = ConditionSet::new("the repository can be read with this credential");
    match &observed.proof {
        Err(error) => set.contribute(Verdict::Stalled, reason(error).as_str(), error.to_string()),
        Ok(proof) => {
            if let Err(error) = &proof.result {
                let verdict = if error.needs_change {
                    Verdict::Stalled
                } else {
                    Verdict::Progressing
                };
                set.contribute(
                    verdict,
                    Reason::ConnectionFailed.as_str(),
                    error.message.as_str(),
                );
            }
        }
    }
    if let Some(Err(error)) = &observed.signing {
        set.contribute(
            Verdict::Stalled,
            signing_reason(error).as_str(),
            error.to_string(),
        );
    }
    set
}

fn key_check<'a>(observed: &'a Observed, before: &'a GitProviderStatus) -> Option<KeyCheck<'a>> {
    let signing = observed.object.spec.commit.as_ref()?.signing.as_ref()?;
    signing.generate_when_missing?.then(|| KeyCheck {
        secret: &signing.secret_ref.name,
        current: observed.signing.iter().flatten().cloned().collect(),
        known: &before.known_keys,
        published: &before.conditions,
        is_requested: observed.request.is_some(),
        advice: "new commits do not verify with it. Restore the Secret, or register status.signingPublicKey \
                 wherever commits are verified",
    })
}

fn signing_reason(error: &SigningError) -> Reason {
    match error {
        SigningError::SecretNotFound(_) => Reason::SecretNotFound,
        SigningError::KeyNotFound(_) | SigningError::Unusable { .. } => Reason::SecretMalformed,
        SigningError::BadReference | SigningError::CannotMake { .. } => Reason::CommitConfigInvalid,
    }
}

fn reason(error: &AccessError) -> Reason {
    match error {
        AccessError::SecretNotFound(_) => Reason::SecretNotFound,
        AccessError::SecretMalformed { .. } => Reason::SecretMalformed,
        AccessError::HostKeys(_) | AccessError::Url(_) => Reason::ConnectionFailed,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use crds::GitProvider;
    use serde_json::json;

    use super::*;
    use crate::object_key::NamespacedName;
    use crate::proof::{Proof, ProofError};

    const STEADY: Duration = Duration::from_secs(300);
    const CONVERGING: Duration = Duration::from_secs(10);

    fn provider(extra: serde_json::Value) -> GitProvider {
        let mut object = json!({
            "apiVersion": "configbutler.ai/v1alpha3", "kind": "GitProvider",
            "metadata": {"name": "p", "namespace": "ns", "generation": 3},
            "spec": {"url": "https://git.example.com/o/r.git"},
        });
        for (key, value) in extra.as_object().unwrap() {
            object[key] = value.clone();
        }
        serde_json::from_value(object).unwrap()
    }

    fn observed(proof: Result<Result<(), ProofError>, AccessError>) -> Observed {
        let proof =
            proof.map(|result| Proof::after(None, "a".to_owned(), 1_761_038_042_000, result, 0));
        Observed {
            object: Arc::new(provider(json!({}))),
            now: 1_761_038_050_000,
            proof,
            signing: None,
            request: None,
        }
    }

    fn summary(observed: &Observed) -> String {
        let decision = decide(observed, STEADY, CONVERGING);
        let of = |type_: &str| {
            let found = decision
                .status
                .conditions
                .iter()
                .find(|condition| condition.type_ == type_);
            found.unwrap().status.clone()
        };
        let reason = &conditions::ready(&decision.status.conditions)
            .unwrap()
            .reason;
        format!(
            "{}/{}/{} {reason} {}s",
            of("Ready"),
            of("Reconciling"),
            of("Stalled"),
            decision.next.as_secs()
        )
    }

    #[test]
    fn each_error_has_its_own_reason_and_is_retried_soon() {
        let error = |needs_change| ProofError {
            message: "m".to_owned(),
            needs_change,
            not_before: None,
        };
        let secret = NamespacedName::named("ns", "git-creds").unwrap();
        let malformed = AccessError::SecretMalformed {
            secret: secret.clone(),
            problem: "p".to_owned(),
        };
        for (proof, expected) in [
            (Ok(Ok(())), "True/False/False Succeeded 300s"),
            (
                Ok(Err(error(false))),
                "False/True/False ConnectionFailed 10s",
            ),
            (
                Ok(Err(error(true))),
                "False/False/True ConnectionFailed 10s",
            ),
            (
                Err(AccessError::SecretNotFound(secret)),
                "False/False/True SecretNotFound 10s",
            ),
            (Err(malformed), "False/False/True SecretMalformed 10s"),
            (
                Err(AccessError::Url("u".to_owned())),
                "False/False/True ConnectionFailed 10s",
            ),
            (
                Err(AccessError::HostKeys("h".to_owned())),
                "False/False/True ConnectionFailed 10s",
            ),
        ] {
            assert_eq!(summary(&observed(proof)), expected);
        }
    }

    #[test]
    fn a_failure_keeps_the_time_of_the_last_success() {
        let mut input = observed(Ok(Ok(())));
        let proved = decide(&input, STEADY, CONVERGING).status;
        assert_eq!(
            proved.last_verified_at,
            Some(times::time(1_761_038_042_000))
        );
        let object = provider(json!({"status": proved}));
        let error = ProofError {
            message: "m".to_owned(),
            needs_change: false,
            not_before: None,
        };
        input.proof = Ok(Proof::after(
            None,
            "a".to_owned(),
            1_762_000_000_000,
            Err(error),
            0,
        ));
        input.object = Arc::new(object);
        let failed = decide(&input, STEADY, CONVERGING).status;
        assert_eq!(failed.last_verified_at, proved.last_verified_at);
    }

    #[test]
    fn the_public_signing_key_is_published_and_each_key_error_has_its_reason() {
        let secret = || NamespacedName::named("ns", "signing").unwrap();
        let key = "ssh-ed25519 AAAA".to_owned();
        let unusable = SigningError::Unusable {
            secret: secret(),
            entry: "signing.key",
            problem: "p".to_owned(),
        };
        let forbidden = SigningError::CannotMake {
            secret: secret(),
            problem: "p".to_owned(),
        };
        for (signing, expected) in [
            (Ok(key.clone()), "True/False/False Succeeded 300s"),
            (
                Err(SigningError::SecretNotFound(secret())),
                "False/False/True SecretNotFound 10s",
            ),
            (
                Err(SigningError::KeyNotFound(secret())),
                "False/False/True SecretMalformed 10s",
            ),
            (Err(unusable), "False/False/True SecretMalformed 10s"),
            (Err(forbidden), "False/False/True CommitConfigInvalid 10s"),
        ] {
            let mut input = observed(Ok(Ok(())));
            // Status left over from an earlier key.
            input.object = Arc::new(provider(json!({"status": {"signingPublicKey": "old"}})));
            let published = signing.as_ref().ok().cloned();
            input.signing = Some(signing);
            assert_eq!(summary(&input), expected);
            let status = decide(&input, STEADY, CONVERGING).status;
            assert_eq!(status.signing_public_key, published);
        }
    }

    #[test]
    fn a_reconcile_request_is_acknowledged_in_the_status() {
        let mut input = observed(Ok(Ok(())));
        input.request = Some("now".to_owned());
        let status = decide(&input, STEADY, CONVERGING).status;
        assert_eq!(status.last_handled_reconcile_at.as_deref(), Some("now"));
        assert_eq!(status.observed_generation, Some(3));
    }
}
