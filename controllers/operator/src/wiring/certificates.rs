//! Connects the serving certificates to their sources and to the metric of their expiry.

use std::sync::Arc;

use apiservice::CertificateReader;
use futures::{Stream, StreamExt as _, stream};
use prometheus::IntGauge;
use serving::{Bundle, ServingCertificate, TlsError, TlsFiles};
use status_store::metrics::Family;
use tokio_util::sync::CancellationToken;

/// Reports the expiry of the certificate under the server's name.
pub(super) fn measured(
    server: &'static str,
    certificate: ServingCertificate,
    expiry: &Family<IntGauge, 1>,
) -> Arc<ServingCertificate> {
    let expiry = expiry.clone();
    Arc::new(certificate.reporting_expiry(move |seconds| expiry.with([server]).set(seconds)))
}

/// Installs the files, and returns the task that reloads them until `stop` is cancelled.
pub(super) fn load_files(
    server: &'static str,
    certificate: &Arc<ServingCertificate>,
    files: &TlsFiles,
    stop: CancellationToken,
) -> Result<impl Future<Output = ()> + use<>, TlsError> {
    certificate.install(files.read()?)?;
    let updates = files.clone().poll();
    Ok(reload(server, Arc::clone(certificate), updates, stop))
}

/// Installs each update, and returns only once `stop` is cancelled.
pub(super) async fn reload(
    server: &'static str,
    certificate: Arc<ServingCertificate>,
    updates: impl Stream<Item = Result<Bundle, TlsError>>,
    stop: CancellationToken,
) {
    let reloading = certificate.reload(server, updates.chain(stream::pending()));
    stop.run_until_cancelled(reloading).await;
}

/// Returns the current certificate of a Secret and each later one.
pub(super) fn from_secret(
    mut reader: CertificateReader,
) -> impl Stream<Item = Result<Bundle, TlsError>> {
    reader.mark_changed();
    stream::unfold(reader, |mut reader| async {
        loop {
            reader.changed().await.ok()?;
            let serving = reader.borrow_and_update().clone();
            if let Some(serving) = serving {
                let bundle = Bundle::new(&serving.chain, serving.key.expose());
                return Some((Ok(bundle), reader));
            }
        }
    })
}
