//! An HTTP server on loopback for the files of one directory, such as a chart repository.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::Result;
use futures::future::BoxFuture;
use http::StatusCode;
use http_body_util::Full;

use crate::background::{Handler, HttpServer, Request, Response};

/// A server that listens until it is dropped.
#[derive(Debug)]
pub struct FileServer {
    server: HttpServer,
    files: Arc<Files>,
}

#[derive(Debug)]
struct Files {
    directory: PathBuf,
    is_available: AtomicBool,
}

impl FileServer {
    /// Serves the files directly in that directory.
    pub fn start(directory: &Path) -> Result<Self> {
        let files = Arc::new(Files {
            directory: directory.to_owned(),
            is_available: AtomicBool::new(true),
        });
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, 0));
        let server = HttpServer::start(address, None, Arc::<Files>::clone(&files))?;
        Ok(Self { server, files })
    }

    /// Returns the URL without a path.
    pub fn url(&self) -> String {
        format!("http://{}", self.server.address())
    }

    /// While it is not available, the server answers 503.
    pub fn set_available(&self, is_available: bool) {
        self.files
            .is_available
            .store(is_available, Ordering::SeqCst);
    }
}

impl Handler for Files {
    fn answer(self: Arc<Self>, request: Request) -> BoxFuture<'static, Response> {
        let name = request.uri().path().rsplit('/').next().unwrap_or_default();
        let (status, body) = match fs::read(self.directory.join(name)) {
            _ if !self.is_available.load(Ordering::SeqCst) => {
                (StatusCode::SERVICE_UNAVAILABLE, Vec::new())
            }
            Ok(body) => (StatusCode::OK, body),
            Err(_) => (StatusCode::NOT_FOUND, Vec::new()),
        };
        let mut response = Response::new(Full::from(body));
        *response.status_mut() = status;
        Box::pin(async { response })
    }
}
