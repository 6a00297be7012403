//! The serving certificate of the extension API, and its registration with the aggregation layer.
//!
//! The crate publishes a certificate for the listener and reconciles one `APIService`. It knows nothing about the
//! resources served, and deliberately has no option to skip TLS verification.
//!
//! [`certificate`] and [`registration`] make the decisions without I/O. [`keep_certificate`] and
//! [`keep_registration`] run the loops. [`replicas`] lists the processes behind the registration, [`stored`] is the
//! format of the Secret, and [`names`] has the object names. [`webhook`] registers the API's admission webhook.

mod availability;
pub mod certificate;
pub mod keep_certificate;
pub mod keep_registration;
pub mod names;
pub mod registration;
pub mod replicas;
pub mod stored;
mod webhook;

pub use availability::Availability;
pub use certificate::{Material, ServingNames};
pub use keep_certificate::{CertificateKeeper, CertificateReader, Serving, TlsMode};
pub use keep_registration::{Departure, RegistrationKeeper, RemovalError, cluster_role_owner};
pub use names::{ApiName, SecretName, ServiceName};
pub use registration::{RegistrationMode, RegistrationPlan};
pub use replicas::Replicas;
pub use webhook::{Protection, WebhookKeeper};
