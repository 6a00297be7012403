//! Ports on loopback for programs that cannot choose one themselves.

use std::net::{Ipv4Addr, TcpListener, UdpSocket};
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use anyhow::{Context, Result};

/// Below the range from which the kernel takes the local port of an outgoing connection, so that
/// no client of ours takes a port between the moment it is chosen and the moment it is bound.
const PORT_RANGE: Range<u16> = 20_000..32_000;
const BLOCK_SIZE: u16 = 50;

static RESERVED: Mutex<Blocks> = Mutex::new(Blocks::new());

/// The blocks of ports that one process has reserved. Test binaries run side by side.
struct Blocks {
    /// A block belongs to whoever has bound its first port for UDP.
    locks: Vec<UdpSocket>,
    unused: Range<u16>,
}

impl Blocks {
    const fn new() -> Self {
        Self {
            locks: Vec::new(),
            unused: 0..0,
        }
    }

    fn take(&mut self) -> Result<u16> {
        let is_free = |port: &u16| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok();
        loop {
            match self.unused.find(is_free) {
                Some(port) => return Ok(port),
                None => self.reserve()?,
            }
        }
    }

    fn reserve(&mut self) -> Result<()> {
        let mut starts = Vec::from_iter(PORT_RANGE.step_by(BLOCK_SIZE.into()));
        // A program of a process that has just ended may still use its ports.
        let first = rand::random_range(0..starts.len());
        starts.rotate_left(first);
        let lock = |start| Some((start, UdpSocket::bind((Ipv4Addr::LOCALHOST, start)).ok()?));
        let (start, lock) = starts
            .into_iter()
            .find_map(lock)
            .with_context(|| format!("no free port in {PORT_RANGE:?} on 127.0.0.1"))?;
        self.locks.push(lock);
        self.unused = start..start + BLOCK_SIZE;
        Ok(())
    }
}

/// Chooses a free port of 127.0.0.1 that neither this process nor another running one has got from here.
///
/// A program that chooses its port elsewhere may still take it.
pub fn free() -> Result<u16> {
    let mut blocks = RESERVED.lock().unwrap_or_else(PoisonError::into_inner);
    blocks.take()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_port_is_handed_out_twice_even_to_two_processes() {
        let mut processes = [Blocks::new(), Blocks::new()];
        let ports = (0..1_000).map(|at| processes[at % 2].take().unwrap());
        assert_eq!(BTreeSet::from_iter(ports).len(), 1_000);
    }
}
