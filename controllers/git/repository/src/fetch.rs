//! Fetches commits from a remote into a store.
//!
//! A fetch wants one commit by id and offers at most one as known. The commits between them can be a whole history,
//! after a force push or the merge of an old branch. Incremental fetches therefore have a size limit, beyond which
//! the commit is fetched without history.

use std::io::Read as _;
use std::num::NonZeroU32;

use gix::protocol::fetch::negotiate::{Action, Round, one_round};
use gix::protocol::fetch::{Arguments, Context, Negotiate, Options, Response, Shallow, Tags};
use gix::{ObjectId, progress::Discard};
use gix_transport::Protocol as GixProtocol;
use gix_transport::client::Capabilities;
use gix_transport::client::blocking_io::Transport as GixTransport;
use model::CommitId;

use crate::error::RemoteError;
use crate::session::{Protocol, Service, Session, Transport};
use crate::store::{Store, object_id};

/// The size limit when deepening history to search for a commit. It is higher than for incremental fetches because
/// there is no fallback.
const SEARCHED_BYTES: u64 = 256 << 20;

/// How much of the history of a commit is asked for.
#[derive(Debug, Clone, Copy)]
enum Extent {
    /// No history.
    Alone,
    /// All that came since a commit of the store.
    Since(ObjectId),
    /// This many generations, starting at a commit of the store.
    Depth(NonZeroU32),
}

/// The result of a fetch that did not fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fetched {
    All,
    /// The server does not have our base, or the history exceeds the limit.
    Nothing,
}

/// Fetches `tip`, building on `known` when both sides have it.
pub(crate) fn fetch(
    transport: &mut impl Transport,
    store: &mut Store,
    tip: &CommitId,
    known: Option<&CommitId>,
) -> Result<(), RemoteError> {
    if store.has(tip)? {
        return Ok(());
    }
    // The pack may contain deltas against objects that we advertised, so those must be on disk.
    store.write_accepted()?;
    let known = match known.cloned().or_else(|| store.remembered()) {
        Some(known) if store.has(&known)? => Some(known),
        Some(_) | None => None,
    };
    let caught_up = match known.filter(|_| !store.is_far_behind) {
        Some(known) => receive(transport, store, tip, Extent::Since(object_id(&known)?)),
        None => Ok(Fetched::Nothing),
    };
    // After a timeout, the next fetch must skip the history.
    store.is_far_behind |= matches!(caught_up, Err(RemoteError::TimedOut { .. }));
    if caught_up? == Fetched::Nothing {
        receive(transport, store, tip, Extent::Alone)?;
        store.is_far_behind = false;
    }
    if !store.has(tip)? {
        return Err(RemoteError::protocol(
            "the fetched objects do not include the requested commit",
        ));
    }
    store.remember(tip)?;
    Ok(())
}

/// Deepens the history of a commit in the store, unless that exceeds the size limit.
pub(crate) fn deepen(
    transport: &mut impl Transport,
    store: &mut Store,
    tip: &CommitId,
    depth: NonZeroU32,
) -> Result<(), RemoteError> {
    store.write_accepted()?;
    receive(transport, store, tip, Extent::Depth(depth)).map(drop)
}

/// Runs one fetch.
fn receive(
    transport: &mut impl Transport,
    store: &Store,
    tip: &CommitId,
    extent: Extent,
) -> Result<Fetched, RemoteError> {
    let limits = transport.limits();
    let (timeout, mut remaining) = match extent {
        Extent::Alone => (limits.first_fetch_timeout, u64::MAX),
        Extent::Since(_) => (limits.call_timeout, limits.max_history_bytes),
        Extent::Depth(_) => (limits.first_fetch_timeout, SEARCHED_BYTES),
    };
    let session = transport.begin(Service::UploadPack, Protocol::Two, timeout)?;
    let failure = session.failure().clone();
    let mut wanted = Wanted {
        tip: object_id(tip)?,
        extent,
        is_unknown: false,
    };
    let Err(error) = run_protocol(session.into_gix()?, store, &mut wanted, &mut remaining) else {
        return Ok(Fetched::All);
    };
    if wanted.is_unknown || remaining == 0 {
        return Ok(Fetched::Nothing);
    }
    match (
        failure.take().unwrap_or_else(|| store.explain(&error)),
        extent,
    ) {
        // A file that is too large may be one that was removed long ago.
        (RemoteError::TooLarge { .. }, Extent::Since(_) | Extent::Depth(_)) => Ok(Fetched::Nothing),
        (error, _) => Err(error),
    }
}

/// Runs the fetch protocol. `remaining` is the byte budget for objects, and is updated.
fn run_protocol(
    mut transport: Box<dyn GixTransport>,
    store: &Store,
    wanted: &mut Wanted,
    remaining: &mut u64,
) -> gix::Result<()> {
    // Without this, gix would call the machine's credential helpers.
    let no_credential = |_| Ok(None);
    let mut handshake = gix::protocol::handshake(
        &mut transport,
        gix_transport::Service::UploadPack,
        no_credential,
        Vec::new(),
        &mut Discard,
    )?;
    if handshake.server_protocol_version != GixProtocol::V2 {
        handshake.capabilities = without_pitfalls(&handshake.capabilities)?;
    }
    let shallow = match wanted.extent {
        Extent::Alone => Shallow::DepthAtRemote(NonZeroU32::MIN),
        Extent::Since(_) => Shallow::NoChange,
        Extent::Depth(depth) => Shallow::DepthAtRemote(depth),
    };
    gix::protocol::fetch(
        wanted,
        |pack, progress, interrupt| {
            let mut pack = pack.take(*remaining);
            let written = store.write_fetched(&mut pack, progress, interrupt);
            *remaining = pack.limit();
            written.map(|()| true)
        },
        Discard,
        &|| false,
        Context {
            handshake: &mut handshake,
            transport: &mut transport,
            user_agent: ("agent", Some(AGENT.to_owned())),
            trace_packetlines: false,
        },
        Options {
            shallow_file: store.shallow_file(),
            shallow: &shallow,
            tags: Tags::None,
            shared_repository_permissions: Default::default(),
            // The store is a cache, so it may be as shallow as the remote.
            unrequested_shallow_updates: gix::protocol::fetch::UnrequestedShallowUpdates::Accept,
        },
    )?;
    Ok(())
}

/// The agent string sent to the server.
const AGENT: &str = concat!("gitops-reverser/", env!("CARGO_PKG_VERSION"));

/// Removes capabilities that gix would otherwise echo to a protocol 0 server. With `deepen-relative`, depth 1
/// counts from a boundary that a new store lacks, so all history would be sent. With `no-done`, the pack would
/// start before we have checked the negotiation.
fn without_pitfalls(offered: &Capabilities) -> gix::Result<Capabilities> {
    let mut line = vec![0];
    for capability in offered.iter() {
        let name: &[u8] = capability.name();
        if matches!(name, b"deepen-relative" | b"no-done") {
            continue;
        }
        line.extend_from_slice(name);
        if let Some(value) = capability.value() {
            line.push(b'=');
            line.extend_from_slice(value);
        }
        line.push(b' ');
    }
    line.pop();
    Capabilities::from_bytes(&line).map(|(capabilities, _)| capabilities)
}

/// Asks for one commit and offers at most one.
struct Wanted {
    tip: ObjectId,
    extent: Extent,
    /// Whether the server reported that it lacks the offered commit.
    is_unknown: bool,
}

impl Negotiate for Wanted {
    fn mark_complete_and_common_ref(&mut self) -> gix::Result<Action> {
        Ok(Action::MustNegotiate {
            remote_ref_target_known: Vec::new(),
        })
    }

    fn add_wants(&mut self, arguments: &mut Arguments, _remote_ref_target_known: &[bool]) -> bool {
        arguments.want(self.tip);
        true
    }

    fn one_round(
        &mut self,
        _state: &mut one_round::State,
        arguments: &mut Arguments,
        previous: Option<&Response>,
    ) -> gix::Result<(Round, bool)> {
        let known = match self.extent {
            Extent::Alone => return Ok((round(0), true)),
            Extent::Since(known) => known,
            Extent::Depth(_) => {
                arguments.have(self.tip);
                return Ok((round(1), true));
            }
        };
        arguments.have(known);
        let Some(previous) = previous else {
            return Ok((round(1), false));
        };
        let acknowledged = previous.acknowledgements().iter().any(|line| {
            use gix::protocol::fetch::response::Acknowledgement;
            match line {
                Acknowledgement::Common(_) | Acknowledgement::Ready => true,
                Acknowledgement::Nak => false,
            }
        });
        if acknowledged {
            return Ok((round(1), true));
        }
        self.is_unknown = true;
        Err(gix::Error::from_error(UnknownToServer))
    }
}

/// Ends a fetch that would bring a whole history.
#[derive(Debug, thiserror::Error)]
#[error("the server does not have the base commit")]
struct UnknownToServer;

fn round(haves: usize) -> Round {
    Round {
        haves_sent: haves,
        in_vain: 0,
        haves_to_send: haves,
        previous_response_had_at_least_one_in_common: false,
    }
}
