//! The state of engines on a Unix socket. A record is its length in two bytes, which carry its sockets, and JSON. The unsent
//! bytes of a connection follow its record.

#[cfg(test)]
mod tests;

use std::io::{self, IoSlice, IoSliceMut, Read as _, Write as _};
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::time::Duration;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};
use serde::{Deserialize, Serialize};
use xebec_service_routes::Endpoint;

use crate::affinity::AffinityKey;
use crate::connection::DetachedConnection;
use crate::engine::EngineState;
use crate::pipe_pool::PIPE_BYTES;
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

#[derive(Serialize, Deserialize)]
enum EnginePart {
    TcpListener,
    SynLog,
    Connection { peer: SocketAddr, endpoint: Option<Endpoint>, unsent: [usize; 2] },
    Flow { key: FlowKey, endpoint: Endpoint, is_long_lived: bool },
    Affinity((AffinityKey, SocketAddr, u64)),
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
        engine.affinities.iter().try_for_each(|entry| part(EnginePart::Affinity(entry.clone()), &[]))?;
        for &DetachedFlow { key, endpoint, is_long_lived, ref socket } in &engine.flows {
            part(EnginePart::Flow { key, endpoint, is_long_lived }, &[socket.as_fd()])?;
        }
        for DetachedConnection { client, peer, upstream, unsent } in &engine.connections {
            let (upstream, endpoint) =
                upstream.as_ref().map(|(socket, endpoint)| (socket.as_fd(), *endpoint)).unzip();
            let sockets = Vec::from_iter(std::iter::once(client.as_fd()).chain(upstream));
            part(
                EnginePart::Connection { peer: *peer, endpoint, unsent: unsent.each_ref().map(Vec::len) },
                &sockets,
            )?;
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
            EnginePart::Affinity(entry) => engine.affinities.push(entry),
            EnginePart::Flow { key, endpoint, is_long_lived } => {
                engine.flows.push(DetachedFlow { key, endpoint, is_long_lived, socket: socket()? })
            }
            EnginePart::Connection { peer, endpoint, unsent } => {
                engine.connections.push(DetachedConnection {
                    peer,
                    client: socket()?,
                    upstream: endpoint.map(|_| socket()).transpose()?.zip(endpoint),
                    unsent: [read_bytes(stream, unsent[0])?, read_bytes(stream, unsent[1])?],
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
