//! Attaches clients to the streams of running containers. The output of a container goes to its log
//! and to all attached clients.
//!
//! A client that reads slowly slows the container down, as a terminal does. A client that stops
//! reading is disconnected after some time, so that it cannot block the container. The log is
//! always complete.

use super::connection::{AttachedStreams, Connection};
use super::container::ShimContainer;
use super::frame::FrameKind;
use super::protocol::{Response, ShimFailure};
use super::server::ShimServer;
use super::stdio::MAX_READS_AFTER_EXIT;

impl ShimServer {
    pub(super) fn attach(&mut self, connection: u64, id: &str, stdin: bool) -> Result<(), ShimFailure> {
        let Some(client) = self.connections.get_mut(&connection) else { return Ok(()) };
        if client.exec.is_some() || client.attached.is_some() {
            return Err(ShimFailure::Invalid("the connection already carries a stream".into()));
        }
        let mut running = self.containers.iter_mut().filter(|container| container.is_running());
        let container = running.find(|container| container.state.id == id).ok_or(ShimFailure::NoContainer)?;
        container.attached.push(connection);
        client.attached =
            Some(AttachedStreams { serial: container.serial, stdin: stdin && container.takes_stdin });
        client.respond(&Response::Done { warnings: Vec::new() });
        Ok(())
    }

    /// The container that a connection is attached to.
    pub(super) fn attached_to(&mut self, connection: u64) -> Option<&mut ShimContainer> {
        let serial = self.connections.get(&connection)?.attached?.serial;
        self.containers.iter_mut().find(|container| container.serial == serial)
    }

    /// Like [`Self::attached_to`], if the connection may write to the container's stdin.
    pub(super) fn stdin_target(&mut self, connection: u64) -> Option<&mut ShimContainer> {
        let attached = self.connections.get(&connection)?.attached?;
        if attached.stdin { self.attached_to(connection) } else { None }
    }

    /// Handles the end of a client's input. If stdin stays open for later clients, the client is
    /// detached. Otherwise it still receives the remaining output.
    pub(super) fn end_attached_stdin(&mut self, connection: u64) {
        let Some(container) = self.stdin_target(connection) else { return };
        if !container.stdin_once {
            container.attached.retain(|id| *id != connection);
            if let Some(client) = self.connections.get_mut(&connection) {
                client.attached = None;
                client.closing = true;
            }
        } else if container.terminal.is_none() {
            container.streams.stdin.end();
        }
    }

    /// Removes a disconnected client from its container.
    pub(super) fn detach(&mut self, connection: u64, attached: AttachedStreams) {
        let Some(container) = self.containers.iter_mut().find(|it| it.serial == attached.serial) else {
            return;
        };
        container.attached.retain(|id| *id != connection);
        if attached.stdin && container.stdin_once && container.terminal.is_none() {
            container.streams.stdin.end();
        }
    }

    /// Copies output of a container to its log and to all attached clients. Returns the number of
    /// bytes.
    pub(super) fn pump(&mut self, serial: u64, stream: usize) -> usize {
        let Some(container) = self.containers.iter_mut().find(|it| it.serial == serial) else { return 0 };
        let mut buffer = [0; 64 << 10];
        let read = container.pump(stream, &mut buffer);
        if read == 0 {
            return 0;
        }
        for id in &container.attached {
            if let Some(connection) = self.connections.get_mut(id) {
                connection.send(FrameKind::for_output(stream), &buffer[..read]);
            }
        }
        read
    }

    /// Sends the remaining output and the exit code of a container to all attached clients.
    pub(super) fn end_streams(&mut self, index: usize, code: i32) {
        let serial = self.containers[index].serial;
        for stream in 0..2 {
            for _ in 0..MAX_READS_AFTER_EXIT {
                if self.pump(serial, stream) == 0 {
                    break;
                }
            }
        }
        for id in std::mem::take(&mut self.containers[index].attached) {
            if let Some(connection) = self.connections.get_mut(&id) {
                connection.exit(code);
            }
        }
    }

    /// Whether an attached client must read before more output is accepted.
    pub(super) fn is_output_blocked(&self, container: &ShimContainer) -> bool {
        container.attached.iter().any(|id| self.connections.get(id).is_some_and(Connection::is_full))
    }

    /// Disconnects clients that block their container and do not read.
    pub(super) fn disconnect_stalled(&mut self) {
        let stalled = |it: &Connection| it.attached.is_some() && it.is_stalled();
        let ids: Vec<u64> =
            self.connections.iter().filter(|(_, it)| stalled(it)).map(|(id, _)| *id).collect();
        for id in ids {
            self.disconnect(id);
        }
    }
}
