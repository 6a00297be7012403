//! A Service without kube-proxy: one port whose connections go to the endpoints in turn.

use std::io;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

pub(super) struct Service {
    port: u16,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    endpoints: Vec<u16>,
    /// The connections to endpoints, with their ports.
    connections: Vec<(u16, TcpStream)>,
    is_over: bool,
}

impl Service {
    pub(super) fn listen(port: u16) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", port)).unwrap();
        let state = Arc::<Mutex<State>>::default();
        let shared = Arc::clone(&state);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let mut state = shared.lock().unwrap();
                if state.is_over {
                    return;
                }
                state.connect(client).ok();
            }
        });
        Self { port, state }
    }

    pub(super) fn add(&self, endpoint: u16) {
        self.state.lock().unwrap().endpoints.push(endpoint);
    }

    /// Sends no new connections to the endpoint. Open ones stay.
    pub(super) fn remove(&self, endpoint: u16) {
        self.state
            .lock()
            .unwrap()
            .endpoints
            .retain(|port| *port != endpoint);
    }

    /// Also ends the open connections, as the timeouts of their clients would.
    pub(super) fn disconnect(&self, endpoint: u16) {
        self.remove(endpoint);
        let mut state = self.state.lock().unwrap();
        for (_, stream) in state
            .connections
            .extract_if(.., |(port, _)| *port == endpoint)
        {
            stream.shutdown(Shutdown::Both).ok();
        }
    }
}

impl State {
    fn connect(&mut self, client: TcpStream) -> io::Result<()> {
        let port = *self.endpoints.first().ok_or(io::ErrorKind::NotFound)?;
        self.endpoints.rotate_left(1);
        let server = TcpStream::connect(("127.0.0.1", port))?;
        self.connections.push((port, server.try_clone()?));
        for (mut from, mut to) in [(client.try_clone()?, server.try_clone()?), (server, client)] {
            to.set_nodelay(true)?;
            thread::spawn(move || {
                io::copy(&mut from, &mut to).ok();
                to.shutdown(Shutdown::Both).ok();
            });
        }
        Ok(())
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.state.lock().unwrap().is_over = true;
        // Wakes the thread that accepts.
        TcpStream::connect(("127.0.0.1", self.port)).ok();
    }
}
