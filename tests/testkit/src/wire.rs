//! A TCP proxy that cuts or stalls connections at a given byte offset.

use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result};

/// The direction of traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    ToServer,
    ToClient,
}

/// How a connection breaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Break {
    /// Both sides are closed.
    Cut,
    /// Data in this direction is silently discarded.
    Stall,
}

/// The fault of one connection, if any: direction, byte offset and kind.
pub type Fate = Option<(Way, usize, Break)>;

/// A proxy that runs until it is dropped.
#[derive(Debug)]
pub struct Wire {
    address: SocketAddr,
    carried: Arc<[AtomicUsize; 2]>,
    stop: Arc<AtomicBool>,
    open: Arc<Mutex<Vec<TcpStream>>>,
    armed: Arc<PendingFault>,
    thread: Option<JoinHandle<()>>,
}

/// The pending fault, shared by all connections.
#[derive(Debug, Default)]
struct PendingFault(Mutex<Fate>);

impl PendingFault {
    fn lock(&self) -> MutexGuard<'_, Fate> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns how many of these bytes may pass, and how the connection breaks after them.
    fn permit(&self, way: Way, count: usize) -> (usize, Option<Break>) {
        let mut armed = self.lock();
        match *armed {
            Some((broken, left, how)) if broken == way && left < count => {
                *armed = None;
                (left, Some(how))
            }
            Some((broken, left, how)) if broken == way => {
                *armed = Some((broken, left - count, how));
                (count, None)
            }
            _ => (count, None),
        }
    }
}

impl Wire {
    /// Starts a proxy for `target` that injects no fault until [`Self::break_after`] is called.
    pub fn healthy(target: SocketAddr) -> Result<Self> {
        Self::to(target, |_| None)
    }

    /// Starts a proxy for `target`. `fate` is called with the index of each connection.
    pub fn to(
        target: SocketAddr,
        fate: impl Fn(usize) -> Fate + Send + Sync + 'static,
    ) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").context("cannot bind the proxy")?;
        let address = listener
            .local_addr()
            .context("cannot get the listener's address")?;
        let carried = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
        let stop = Arc::new(AtomicBool::new(false));
        let open = Arc::new(Mutex::new(Vec::new()));
        let armed = Arc::<PendingFault>::default();
        let shared = Shared {
            target,
            carried: Arc::clone(&carried),
            open: Arc::clone(&open),
            armed: Arc::clone(&armed),
        };
        let over = Arc::clone(&stop);
        let thread = thread::spawn(move || {
            let mut threads = Vec::new();
            for (number, client) in listener.incoming().enumerate() {
                if over.load(Ordering::SeqCst) {
                    break;
                }
                // A failed connect looks like an immediate cut to the client.
                if let Ok(client) = client {
                    threads.extend(shared.join(&client, fate(number)).unwrap_or_default());
                }
            }
            for thread in threads {
                drop(thread.join());
            }
        });
        Ok(Self {
            address,
            carried,
            stop,
            open,
            armed,
            thread: Some(thread),
        })
    }

    /// Breaks a connection after `bytes` more bytes in that direction.
    pub fn break_after(&self, way: Way, bytes: usize, how: Break) {
        *self.armed.lock() = Some((way, bytes, how));
    }

    /// Returns whether the fault of [`Self::break_after`] is still pending.
    pub fn is_armed(&self) -> bool {
        self.armed.lock().is_some()
    }

    /// Returns the listening port.
    pub fn port(&self) -> u16 {
        self.address.port()
    }

    /// Returns how many bytes went that way so far, over all connections.
    pub fn carried(&self, way: Way) -> usize {
        self.carried[usize::from(way == Way::ToClient)].load(Ordering::SeqCst)
    }
}

impl Drop for Wire {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::SeqCst);
        // Wakes the thread up; when that fails it is gone already.
        drop(TcpStream::connect(self.address));
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        for stream in open.drain(..) {
            drop(stream.shutdown(Shutdown::Both));
        }
        drop(open);
        if let Some(thread) = self.thread.take() {
            drop(thread.join());
        }
    }
}

/// The state shared by all connections.
struct Shared {
    target: SocketAddr,
    carried: Arc<[AtomicUsize; 2]>,
    open: Arc<Mutex<Vec<TcpStream>>>,
    armed: Arc<PendingFault>,
}

impl Shared {
    /// Forwards one connection, with a thread for each direction.
    fn join(&self, client: &TcpStream, fate: Fate) -> std::io::Result<Vec<JoinHandle<()>>> {
        let server = TcpStream::connect(self.target)?;
        for stream in [client, &server] {
            stream.set_nodelay(true)?;
            let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
            open.push(stream.try_clone()?);
        }
        let mut threads = Vec::new();
        for way in [Way::ToServer, Way::ToClient] {
            let (from, to) = match way {
                Way::ToServer => (client, &server),
                Way::ToClient => (&server, client),
            };
            let streams = (from.try_clone()?, to.try_clone()?);
            let broken = fate.filter(|(broken, _, _)| *broken == way);
            let broken = broken.map(|(_, at, how)| (at, how));
            let direction = Direction {
                way,
                carried: Arc::clone(&self.carried),
                armed: Arc::clone(&self.armed),
            };
            threads.push(thread::spawn(move || direction.carry(streams, broken)));
        }
        Ok(threads)
    }
}

/// One direction of one connection.
struct Direction {
    way: Way,
    carried: Arc<[AtomicUsize; 2]>,
    armed: Arc<PendingFault>,
}

impl Direction {
    fn carry(&self, (mut from, mut to): (TcpStream, TcpStream), broken: Option<(usize, Break)>) {
        let carried = &self.carried[usize::from(self.way == Way::ToClient)];
        let mut buffer = [0; 4096];
        let mut passed = 0;
        let ended = loop {
            let left = broken.map_or(usize::MAX, |(at, _)| at - passed);
            if left == 0 {
                break broken.map(|(_, how)| how);
            }
            let most = buffer.len().min(left);
            let count = match from.read(&mut buffer[..most]) {
                Ok(0) | Err(_) => break None,
                Ok(count) => count,
            };
            let (count, breaks) = self.armed.permit(self.way, count);
            if to.write_all(&buffer[..count]).is_err() {
                break None;
            }
            passed += count;
            carried.fetch_add(count, Ordering::SeqCst);
            if breaks.is_some() {
                break breaks;
            }
        };
        if ended == Some(Break::Stall) {
            // Discard data until the sender disconnects.
            while from.read(&mut buffer).is_ok_and(|count| count > 0) {}
        }
        drop(from.shutdown(Shutdown::Both));
        drop(to.shutdown(Shutdown::Both));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn break_after_cuts_the_connection_at_the_given_byte() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let wire = Wire::healthy(server.local_addr().unwrap()).unwrap();
        let mut client = TcpStream::connect(("127.0.0.1", wire.port())).unwrap();
        let (mut served, _) = server.accept().unwrap();
        client.write_all(b"before").unwrap();
        let mut before = [0; 6];
        served.read_exact(&mut before).unwrap();
        wire.break_after(Way::ToServer, 3, Break::Cut);
        client.write_all(b"after").unwrap();
        let mut rest = Vec::new();
        served.read_to_end(&mut rest).unwrap();
        assert_eq!(rest, b"aft");
        assert!(!wire.is_armed());
    }
}
