//! A TCP forwarder whose connections a test can cut.

use std::io;
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result};

/// Forwards connections while it is not cut.
#[derive(Debug)]
pub struct Forwarder {
    address: SocketAddr,
    state: Arc<Mutex<State>>,
    accepting: Option<JoinHandle<()>>,
}

#[derive(Debug, Default)]
struct State {
    cut: bool,
    stopped: bool,
    /// Both ends of every connection that was accepted since the last cut.
    open: Vec<TcpStream>,
}

impl Forwarder {
    /// Starts in front of the server at that address or `https://` URL.
    pub fn to(server: &str) -> Result<Self> {
        Self::at(
            (Ipv4Addr::LOCALHOST, 0),
            server.trim_start_matches("https://"),
        )
    }

    /// Forwards one port of this machine to another.
    pub fn between(from: u16, to: u16) -> Result<Self> {
        Self::at((Ipv4Addr::LOCALHOST, from), &format!("127.0.0.1:{to}"))
    }

    /// Listens at an address and forwards to the server at `HOST:PORT`.
    pub fn at(address: (Ipv4Addr, u16), server: &str) -> Result<Self> {
        let server = server.to_owned();
        let listener = TcpListener::bind(address).context("cannot listen for a forwarder")?;
        let address = listener
            .local_addr()
            .context("cannot get the listener's address")?;
        let state = Arc::new(Mutex::new(State::default()));
        let shared = Arc::clone(&state);
        let accepting = thread::Builder::new()
            .name(format!("forwarder-{}", address.port()))
            .spawn(move || accept(&listener, &server, &shared))
            .context("cannot start a thread")?;
        Ok(Self {
            address,
            state,
            accepting: Some(accepting),
        })
    }

    /// Returns the forwarder's URL.
    pub fn url(&self) -> String {
        format!("https://{}", self.address)
    }

    /// Ends every connection, and every new one at once. Returns how many were accepted since the last cut.
    pub fn cut(&self) -> usize {
        let mut state = lock(&self.state);
        state.cut = true;
        close_all(&mut state)
    }

    /// Forwards again.
    pub fn repair(&self) {
        lock(&self.state).cut = false;
    }
}

impl Drop for Forwarder {
    fn drop(&mut self) {
        let mut state = lock(&self.state);
        state.stopped = true;
        close_all(&mut state);
        drop(state);
        // Connect once to unblock `accept`.
        let woken = TcpStream::connect(self.address);
        if let (Ok(_), Some(accepting)) = (woken, self.accepting.take()) {
            // A panic of the thread has been printed already.
            accepting.join().ok();
        }
    }
}

fn accept(listener: &TcpListener, server: &str, state: &Mutex<State>) {
    for from in listener.incoming().flatten() {
        let mut state = lock(state);
        if state.stopped {
            return;
        }
        // While cut, accepted connections are closed immediately.
        if !state.cut && connect(&from, server, &mut state).is_err() {
            from.shutdown(Shutdown::Both).ok();
        }
    }
}

fn connect(from: &TcpStream, server: &str, state: &mut State) -> io::Result<()> {
    let to = TcpStream::connect(server)?;
    state.open.push(from.try_clone()?);
    state.open.push(to.try_clone()?);
    for (source, sink) in [
        (from.try_clone()?, to.try_clone()?),
        (to, from.try_clone()?),
    ] {
        // Ends with either end of the connection, which a cut closes too.
        thread::Builder::new().spawn(move || copy(source, sink))?;
    }
    Ok(())
}

fn copy(mut source: TcpStream, mut sink: TcpStream) {
    // Broken connections are expected.
    io::copy(&mut source, &mut sink).ok();
    sink.shutdown(Shutdown::Both).ok();
    source.shutdown(Shutdown::Both).ok();
}

fn close_all(state: &mut State) -> usize {
    let open = std::mem::take(&mut state.open);
    for end in &open {
        end.shutdown(Shutdown::Both).ok();
    }
    open.len() / 2
}

fn lock(state: &Mutex<State>) -> MutexGuard<'_, State> {
    state.lock().unwrap_or_else(PoisonError::into_inner)
}
