//! Adapts our HTTP session to the backend trait of gix's fetch.

use std::any::Any;
use std::cell::RefCell;
use std::io::{self, BufRead, Cursor, Read, Write};
use std::rc::Rc;

use gix_transport::client::blocking_io::http::{GetResponse, Http, PostBodyDataKind, PostResponse};

use super::body::ResponseReader;
use super::exchange::HttpSession;
use crate::session::{Failure, Session};

/// Routes gix's requests through an [`HttpSession`]. The URLs and headers from gix are ignored, so that only the
/// session decides where the credential is sent.
pub(crate) struct GixHttp {
    session: Rc<RefCell<HttpSession>>,
    failure: Failure,
}

impl GixHttp {
    pub(crate) fn new(session: HttpSession) -> Self {
        Self {
            failure: session.failure.clone(),
            session: Rc::new(RefCell::new(session)),
        }
    }

    fn request(&self, response: Option<ResponseReader>) -> Rc<RefCell<Request>> {
        Rc::new(RefCell::new(Request {
            session: Rc::clone(&self.session),
            body: Vec::new(),
            response,
        }))
    }
}

/// A request that is sent when its response is first read, because only then is its body complete.
pub(crate) struct Request {
    session: Rc<RefCell<HttpSession>>,
    body: Vec<u8>,
    response: Option<ResponseReader>,
}

impl Request {
    fn response(&mut self) -> io::Result<&mut ResponseReader> {
        if self.response.is_none() {
            let mut session = self.session.borrow_mut();
            let limit = (session.max_fetch_bytes(), "the fetched objects");
            let body = std::mem::take(&mut self.body);
            let response = session
                .call(body, limit)
                .map_err(|failed| session.failure.keep(failed.error))?;
            self.response = Some(response);
        }
        self.response
            .as_mut()
            .ok_or_else(|| io::Error::other("the response is no longer available"))
    }
}

/// Buffers the request body that gix writes.
pub(crate) struct RequestBody(Rc<RefCell<Request>>);

/// The response body for gix. It is copied because gix holds the request and the response at the same time.
pub(crate) struct ResponseBody {
    request: Rc<RefCell<Request>>,
    copied: Vec<u8>,
    used: usize,
}

impl ResponseBody {
    fn new(request: Rc<RefCell<Request>>) -> Self {
        Self {
            request,
            copied: Vec::new(),
            used: 0,
        }
    }
}

impl Write for RequestBody {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().body.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for ResponseBody {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let available = self.fill_buf()?;
        let count = available.len().min(buffer.len());
        buffer[..count].copy_from_slice(&available[..count]);
        self.consume(count);
        Ok(count)
    }
}

impl BufRead for ResponseBody {
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.used == self.copied.len() {
            let mut request = self.request.borrow_mut();
            let response = request.response()?;
            self.copied.clear();
            self.used = 0;
            self.copied.extend_from_slice(response.fill_buf()?);
            response.consume(self.copied.len());
        }
        Ok(&self.copied[self.used..])
    }

    fn consume(&mut self, count: usize) {
        self.used += count;
    }
}

impl Http for GixHttp {
    type Headers = Cursor<Vec<u8>>;
    type ResponseBody = ResponseBody;
    type PostBody = RequestBody;

    fn get(
        &mut self,
        _url: &str,
        _base_url: &str,
        _headers: impl IntoIterator<Item = impl AsRef<str>>,
    ) -> gix::Result<GetResponse<Self::Headers, Self::ResponseBody>> {
        let reader = self
            .session
            .borrow_mut()
            .advertise()
            .map_err(|error| gix::Error::from_error(self.failure.keep(error)))?;
        Ok(GetResponse {
            headers: content_type("advertisement"),
            body: ResponseBody::new(self.request(Some(reader))),
        })
    }

    fn post(
        &mut self,
        _url: &str,
        _base_url: &str,
        _headers: impl IntoIterator<Item = impl AsRef<str>>,
        _body: PostBodyDataKind,
    ) -> gix::Result<PostResponse<Self::Headers, Self::ResponseBody, Self::PostBody>> {
        let request = self.request(None);
        Ok(PostResponse {
            headers: content_type("result"),
            post_body: RequestBody(Rc::clone(&request)),
            body: ResponseBody::new(request),
        })
    }

    fn configure(&mut self, _config: &dyn Any) -> gix::Result {
        Ok(())
    }
}

/// Rebuilds the header that the session has already checked, because gix checks it again.
fn content_type(kind: &str) -> Cursor<Vec<u8>> {
    Cursor::new(format!("Content-Type: application/x-git-upload-pack-{kind}\n").into_bytes())
}
