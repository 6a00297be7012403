//! Pushes one branch: open a session, check the advertisement, send the pack, read the report.
//!
//! The session is a typestate, so nothing can be sent before the refs have been checked. `decide` classifies the
//! results without I/O.

mod decide;

use model::CommitId;

use crate::advertisement::{Advertisement, ObjectFormat};
use crate::error::{RemoteError, StoreError};
use crate::remote::{PushOutcome, PushRequest};
use crate::session::{
    CallError, Protocol, ResponseStream, Sent, Service, Session, Transport, packet_error,
    refs_error,
};
use crate::store::Receiver;
use crate::text;
use crate::wire::packet;
use crate::wire::refs::{self, Capabilities, Greeting};
use crate::wire::report::{self, Report, Verdict};

/// The size limit of a push response, including side-band messages.
const MAX_RESPONSE_BYTES: u64 = 4 << 20;
/// The agent string sent to the server.
const AGENT: &str = concat!("agent=gitops-reverser/", env!("CARGO_PKG_VERSION"));

/// An authenticated push session whose advertisement has been read.
pub(crate) struct PushSession<C> {
    session: C,
    advertisement: Advertisement,
    capabilities: Capabilities,
}

/// A session whose advertisement meets the request's preconditions.
struct ReadySession<'a, C> {
    session: C,
    capabilities: Capabilities,
    request: &'a PushRequest,
}

/// A session that has an answer.
struct SettledSession {
    report: Report,
    /// Why the report may be incomplete.
    cause: Option<RemoteError>,
}

/// Pushes, from the first byte to the outcome.
pub(crate) fn push(transport: &mut impl Transport, request: &PushRequest) -> PushOutcome {
    push_to(transport, request, Receiver::HasBases)
}

fn push_to(
    transport: &mut impl Transport,
    request: &PushRequest,
    receiver: Receiver,
) -> PushOutcome {
    let session = match PushSession::open(transport) {
        Ok(session) => session,
        Err(error) => return PushOutcome::Failed(error),
    };
    let ready = match session.compare(request) {
        Ok(ready) => ready,
        Err(outcome) => return *outcome,
    };
    match ready.send(receiver) {
        // The server may have pruned the unreferenced delta bases. The ref check makes resending safe.
        Ok(settled)
            if receiver == Receiver::HasBases
                && request.pack.builds_on_bases()
                && settled.is_not_unpacked(request) =>
        {
            push_to(transport, request, Receiver::WantsAll)
        }
        Ok(settled) => settled.outcome(transport, request),
        Err(failed) => decide::after_failed_call(failed, &request.new),
    }
}

impl<C: Session> PushSession<C> {
    /// Opens a session and reads the advertisement.
    pub(crate) fn open(transport: &mut impl Transport<Session = C>) -> Result<Self, RemoteError> {
        let limits = transport.limits();
        let service = Service::ReceivePack;
        let mut session = transport.begin(service, Protocol::Oldest, limits.call_timeout)?;
        let mut answer = session.advertise()?;
        let max_refs = limits.max_advertised_refs;
        let greeting = refs::read_greeting(&mut answer, service.as_str(), max_refs)
            .map_err(|error| session.failure().first_or(refs_error(&error)))?;
        answer.finish();
        match greeting {
            Greeting::Refs(advertisement, capabilities) => Ok(Self {
                session,
                advertisement,
                capabilities,
            }),
            Greeting::Capabilities(_) => Err(RemoteError::Unsupported {
                what: "the server responded to a push with protocol version 2, which does not support push",
            }),
        }
    }

    /// Ends the session without pushing.
    pub(crate) fn into_advertisement(self) -> Advertisement {
        self.advertisement
    }

    /// Continues only if the refs are as the request expects.
    fn compare(self, request: &PushRequest) -> Result<ReadySession<'_, C>, Box<PushOutcome>> {
        decide::compare(&self.advertisement, &self.capabilities, request)?;
        Ok(ReadySession {
            session: self.session,
            capabilities: self.capabilities,
            request,
        })
    }
}

impl<C: Session> ReadySession<'_, C> {
    /// Sends the command and the objects, and reads as much of the report as comes.
    fn send(mut self, receiver: Receiver) -> Result<SettledSession, CallError> {
        if self.session.is_cancelled() {
            return Err(CallError {
                error: RemoteError::Cancelled,
                sent: Sent::Nothing,
            });
        }
        let side_band = self.capabilities.has("side-band-64k");
        let receiver = if self.capabilities.has("no-thin") {
            Receiver::WantsAll
        } else {
            receiver
        };
        let body =
            encode(self.request, &self.capabilities, receiver).map_err(|error| CallError {
                error: error.into(),
                sent: Sent::Nothing,
            })?;
        let limit = (MAX_RESPONSE_BYTES, "the response to a push");
        let mut answer = self.session.call(body, limit)?;
        let (report, error) = report::read_report(&mut answer, side_band);
        let cause = error.map(|error| {
            let parsed = packet_error(&error);
            self.session.failure().first_or(parsed)
        });
        if cause.is_none() {
            answer.finish();
        }
        Ok(SettledSession { report, cause })
    }
}

impl SettledSession {
    fn is_not_unpacked(&self, request: &PushRequest) -> bool {
        let name = format!("refs/heads/{}", request.branch);
        matches!(self.report.verdict(&name), Verdict::NotUnpacked(_))
    }

    /// Turns the report into an outcome. After a rejection, a fresh advertisement shows whether the branch has
    /// moved.
    fn outcome(self, transport: &mut impl Transport, request: &PushRequest) -> PushOutcome {
        let name = format!("refs/heads/{}", request.branch);
        let (reason, unpacked) = match self.report.verdict(&name) {
            Verdict::Accepted => {
                return PushOutcome::Landed {
                    tip: request.new.clone(),
                };
            }
            Verdict::Unclear(why) => {
                return PushOutcome::Ambiguous {
                    sent: request.new.clone(),
                    cause: self.cause.unwrap_or_else(|| RemoteError::protocol(why)),
                };
            }
            Verdict::Rejected(reason) => (reason, true),
            Verdict::NotUnpacked(reason) => (reason, false),
        };
        match PushSession::open(transport) {
            Ok(session) => decide::after_rejection(
                session.into_advertisement(),
                request,
                &decide::Rejection {
                    reason: &reason,
                    unpacked,
                    words: &text::spoken(&self.report.words),
                },
            ),
            // A proxy that sends a request twice hands back the rejection of the second one.
            Err(cause) => PushOutcome::Ambiguous {
                sent: request.new.clone(),
                cause,
            },
        }
    }
}

/// Encodes command, capabilities and pack.
fn encode(
    request: &PushRequest,
    capabilities: &Capabilities,
    receiver: Receiver,
) -> Result<Vec<u8>, StoreError> {
    let zero;
    let old = match &request.expected {
        Some(id) => id.as_str(),
        None => {
            zero = "0".repeat(request.new.as_str().len());
            &zero
        }
    };
    let mut line = format!("{old} {} refs/heads/{}\0", request.new, request.branch);
    let report = if capabilities.has("report-status-v2") {
        "report-status-v2"
    } else {
        "report-status"
    };
    line.push_str(report);
    if capabilities.has("side-band-64k") {
        line.push_str(" side-band-64k");
    }
    if capabilities.has("object-format") {
        line.push_str(" object-format=");
        line.push_str(format_of(&request.new).as_str());
    }
    if capabilities.has("agent") {
        line.push(' ');
        line.push_str(AGENT);
    }
    // The protocol forbids a pack after a deletion, even an empty one.
    let pack = if request.is_deletion() {
        Vec::new()
    } else {
        request.pack.encode(receiver)?
    };
    let mut body = Vec::with_capacity(line.len() + pack.len() + 16);
    packet::write_data(&mut body, line.as_bytes());
    packet::write_flush(&mut body);
    body.extend_from_slice(&pack);
    Ok(body)
}

fn format_of(id: &CommitId) -> ObjectFormat {
    if id.as_str().len() == ObjectFormat::Sha1.hex_len() {
        ObjectFormat::Sha1
    } else {
        ObjectFormat::Sha256
    }
}
