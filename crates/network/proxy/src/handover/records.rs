//! The state of engines on a Unix socket. A record is its length in two bytes, which carry its sockets, and JSON. The unsent
//! bytes of a connection follow its record.

#[cfg(test)]
mod tests;

use std::io::{self, IoSlice, IoSliceMut, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::time::Duration;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use serde::{Deserialize, Serialize};
use xebec_service_routes::Endpoint;

use crate::affinity::{AffinityEntry, AffinityKey};
use crate::connection::{DetachedConnection, DetachedUpstream};
use crate::engine::EngineState;
use crate::pipe_pool::PIPE_BYTES;
use crate::relay::BothDirections;
use crate::udp::{DetachedFlow, FlowKey};

const CONTROL_BYTES: usize = rustix::cmsg_space!(ScmRights(2));

#[derive(Serialize, Deserialize)]
enum HandoverRecord {
    /// With the UDP listener. Its parts follow.
    Engine {
        address: SocketAddr,
        has_changed_port_reuse: bool,
    },
    Part(EnginePart),
    End,
}

/// The tuples and arrays are part of the format: JSON has them as lists.
#[derive(Serialize, Deserialize)]
enum EnginePart {
    TcpListener,
    SynLog,
    Connection { peer: SocketAddr, endpoint: Option<Endpoint>, unsent: [usize; 2] },
    Flow { key: FlowKey, endpoint: Endpoint, is_long_lived: bool },
    Affinity(((IpAddr, Arc<str>), SocketAddr, u64)),
    Lease(IpAddr, Duration),
}

pub(super) fn write(stream: &UnixStream, engines: &[EngineState]) -> io::Result<()> {
    let part = |part: EnginePart, sockets: &[BorrowedFd<'_>]| {
        write_record(stream, &HandoverRecord::Part(part), sockets)
    };
    for engine in engines {
        let EngineState { address, has_changed_port_reuse, .. } = *engine;
        write_record(
            stream,
            &HandoverRecord::Engine { address, has_changed_port_reuse },
            &[engine.udp_listener.as_fd()],
        )?;
        engine
            .tcp_listeners
            .iter()
            .try_for_each(|socket| part(EnginePart::TcpListener, &[socket.as_fd()]))?;
        engine.syn_log.iter().try_for_each(|socket| part(EnginePart::SynLog, &[socket.as_fd()]))?;
        engine.leases.iter().try_for_each(|(address, at)| part(EnginePart::Lease(*address, *at), &[]))?;
        for &AffinityEntry { ref key, endpoint, at_ms } in &engine.affinities {
            part(EnginePart::Affinity(((key.client, key.service_port.clone()), endpoint, at_ms)), &[])?;
        }
        for &DetachedFlow { key, endpoint, is_long_lived, ref socket } in &engine.flows {
            part(EnginePart::Flow { key, endpoint, is_long_lived }, &[socket.as_fd()])?;
        }
        for DetachedConnection { client, peer, upstream, unsent } in &engine.connections {
            let endpoint = upstream.as_ref().map(|it| it.endpoint);
            let mut sockets = vec![client.as_fd()];
            sockets.extend(upstream.as_ref().map(|it| it.socket.as_fd()));
            let unsent = [&unsent.for_endpoint, &unsent.for_client];
            part(EnginePart::Connection { peer: *peer, endpoint, unsent: unsent.map(Vec::len) }, &sockets)?;
            unsent.iter().try_for_each(|bytes| (&*stream).write_all(bytes))?;
        }
    }
    write_record(stream, &HandoverRecord::End, &[])
}

pub(super) fn read(stream: &UnixStream) -> io::Result<Vec<EngineState>> {
    let mut engines = Vec::new();
    loop {
        let (record, mut sockets) = read_record(stream)?;
        let mut socket =
            || sockets.next().ok_or_else(|| io::Error::other("a socket is missing: too many open files"));
        let part = match record {
            HandoverRecord::End => return Ok(engines),
            HandoverRecord::Part(part) => part,
            HandoverRecord::Engine { address, has_changed_port_reuse } => {
                engines.push(EngineState {
                    has_changed_port_reuse,
                    ..EngineState::new(address, socket()?, Vec::new())
                });
                continue;
            }
        };
        let engine = engines.last_mut().ok_or(io::ErrorKind::InvalidData)?;
        match part {
            EnginePart::TcpListener => engine.tcp_listeners.push(socket()?.into()),
            EnginePart::SynLog => engine.syn_log = Some(socket()?),
            EnginePart::Lease(address, claimed_at) => engine.leases.extend([(address, claimed_at)]),
            EnginePart::Affinity(((client, service_port), endpoint, at_ms)) => {
                let key = AffinityKey { client, service_port };
                engine.affinities.push(AffinityEntry { key, endpoint, at_ms });
            }
            EnginePart::Flow { key, endpoint, is_long_lived } => {
                engine.flows.push(DetachedFlow { key, endpoint, is_long_lived, socket: socket()? })
            }
            EnginePart::Connection { peer, endpoint, unsent: [for_endpoint, for_client] } => {
                engine.connections.push(DetachedConnection {
                    peer,
                    client: socket()?,
                    upstream: match endpoint {
                        Some(endpoint) => Some(DetachedUpstream { socket: socket()?, endpoint }),
                        None => None,
                    },
                    unsent: BothDirections {
                        for_endpoint: read_bytes(stream, for_endpoint)?,
                        for_client: read_bytes(stream, for_client)?,
                    },
                })
            }
        }
    }
}

fn write_record(
    mut stream: &UnixStream,
    record: &HandoverRecord,
    sockets: &[BorrowedFd<'_>],
) -> io::Result<()> {
    let json = serde_json::to_vec(record)?;
    let bytes = [&u16::try_from(json.len()).map_err(io::Error::other)?.to_be_bytes()[..], &json].concat();
    let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(sockets));
    let sent = sendmsg(stream, &[IoSlice::new(&bytes)], &mut control, SendFlags::NOSIGNAL)?;
    stream.write_all(&bytes[sent..])
}

fn read_record(mut stream: &UnixStream) -> io::Result<(HandoverRecord, impl Iterator<Item = OwnedFd>)> {
    let mut length = [0; 2];
    let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received =
        recvmsg(stream, &mut [IoSliceMut::new(&mut length)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    stream.read_exact(&mut length[received.bytes..])?;
    let sockets = match control.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(sockets)) => sockets.collect(),
        _ => Vec::new(),
    };
    Ok((
        serde_json::from_slice(&read_bytes(stream, u16::from_be_bytes(length).into())?)?,
        sockets.into_iter(),
    ))
}

fn read_bytes(mut stream: &UnixStream, length: usize) -> io::Result<Vec<u8>> {
    if length > PIPE_BYTES {
        return Err(io::ErrorKind::InvalidData.into());
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).map(|()| bytes)
}
