//! WireGuard's routing by keys, around boringtun's protocol. It has no sockets.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use boringtun::noise::handshake::parse_handshake_anon;
use boringtun::noise::rate_limiter::RateLimiter;
use boringtun::noise::{Packet, Tunn, TunnResult};
use boringtun::x25519::{PublicKey, StaticSecret};
use ipnet::IpNet;
use xebec_netlink::wireguard::{KEEPALIVE_SECONDS, WireGuardPeers};

use super::WireGuardKey;

/// Room for any packet with WireGuard's header.
pub(super) const BUFFER_BYTES: usize = (1 << 16) + 64;
/// Above it, a caller must prove its address first. Each handshake counts twice.
const HANDSHAKES_PER_SECOND: u64 = 400;
/// A new peer may not know this node's key yet, and the protocol would repeat a handshake only after five seconds.
const EARLY_HANDSHAKES: u8 = 6;
const HANDSHAKE_RESPONSE: u8 = 2;
const COOKIE_REPLY: u8 = 3;
/// The rest of a session's index is the number of its peer.
const SESSION_BITS: u32 = 8;

/// Where packets go. What does not fit is lost.
pub(super) trait PacketSink {
    fn send_to_peer(&self, datagram: &[u8], endpoint: SocketAddr);
    fn send_to_host(&self, packet: &[u8]);
}

pub(super) struct PeerSessions {
    pub(super) key: WireGuardKey,
    public_key: PublicKey,
    rate_limiter: Arc<RateLimiter>,
    numbers: HashMap<[u8; 32], u32>,
    last_number: u32,
    peers: HashMap<u32, PeerSession>,
    /// The ranges, which do not overlap, by their first address.
    routes: BTreeMap<IpAddr, (IpNet, u32)>,
    buffer: Vec<u8>,
}

struct PeerSession {
    tunnel: Tunn,
    endpoint: Option<SocketAddr>,
    early_handshakes: u8,
}

impl PeerSessions {
    pub(super) fn new(key: WireGuardKey) -> Self {
        let public_key = PublicKey::from(key.public_key());
        let rate_limiter = Arc::new(RateLimiter::new(&public_key, HANDSHAKES_PER_SECOND));
        Self {
            key,
            public_key,
            rate_limiter,
            numbers: Default::default(),
            last_number: 0,
            peers: Default::default(),
            routes: Default::default(),
            buffer: vec![0; BUFFER_BYTES],
        }
    }

    pub(super) fn set_peers(&mut self, peers: &WireGuardPeers) {
        for (_, number) in self.numbers.extract_if(|key, _| !peers.contains_key(key)) {
            self.peers.remove(&number);
        }
        self.routes.clear();
        for (key, peer) in peers {
            let number = *self.numbers.entry(*key).or_insert_with(|| {
                self.last_number += 1;
                self.last_number
            });
            let session = self.peers.entry(number).or_insert_with(|| PeerSession {
                tunnel: Tunn::new(
                    self.key.0.into(),
                    (*key).into(),
                    None,
                    Some(KEEPALIVE_SECONDS),
                    number,
                    Some(self.rate_limiter.clone()),
                ),
                endpoint: None,
                early_handshakes: EARLY_HANDSHAKES,
            });
            session.endpoint = peer.endpoint.or(session.endpoint);
            self.routes.extend(peer.ranges.iter().map(|range| (range.network(), (*range, number))));
        }
    }

    /// Sends the handshakes and keepalives that are due.
    pub(super) fn tick(&mut self, sink: &impl PacketSink) {
        self.rate_limiter.reset_count();
        for peer in self.peers.values_mut() {
            send(peer.tunnel.update_timers(&mut self.buffer), peer.endpoint, sink);
            // A node behind NAT must go on calling, however long its peer is away.
            if peer.tunnel.is_expired() || peer.early_handshakes > 0 {
                peer.early_handshakes = peer.early_handshakes.saturating_sub(1);
                send(peer.tunnel.format_handshake_initiation(&mut self.buffer, true), peer.endpoint, sink);
            }
        }
    }

    pub(super) fn encrypt(&mut self, packet: &[u8], sink: &impl PacketSink) {
        let number = Tunn::dst_address(packet).and_then(|address| find_route(&self.routes, address));
        if let Some(peer) = number.and_then(|number| self.peers.get_mut(&number)) {
            send(peer.tunnel.encapsulate(packet, &mut self.buffer), peer.endpoint, sink);
        }
    }

    pub(super) fn decrypt(&mut self, datagram: &[u8], from: SocketAddr, sink: &impl PacketSink) {
        let packet = match self.rate_limiter.verify_packet(Some(from.ip()), datagram, &mut self.buffer) {
            Ok(packet) => packet,
            Err(cookie) => return send(cookie, Some(from), sink),
        };
        let Some(number) = self.find_sender(&packet) else { return };
        let Some(peer) = self.peers.get_mut(&number) else { return };
        let deliver = |packet: &[u8], source: IpAddr| {
            if find_route(&self.routes, source) == Some(number) {
                sink.send_to_host(packet);
            }
        };
        match peer.tunnel.decapsulate(Some(from.ip()), datagram, &mut self.buffer) {
            TunnResult::WriteToTunnelV4(packet, source) => deliver(packet, source.into()),
            TunnResult::WriteToTunnelV6(packet, source) => deliver(packet, source.into()),
            TunnResult::Done if matches!(packet, Packet::PacketData(_)) => {}
            TunnResult::Done | TunnResult::Err(_) => return,
            TunnResult::WriteToNetwork(answer) => {
                sink.send_to_peer(answer, from);
                // The caller confirms a session before it is used, and a cookie proves nothing.
                if matches!(answer.first(), Some(&(HANDSHAKE_RESPONSE | COOKIE_REPLY))) {
                    return;
                }
            }
        }
        peer.endpoint = Some(from);
        peer.early_handshakes = 0;
        while let TunnResult::WriteToNetwork(queued) = peer.tunnel.decapsulate(None, &[], &mut self.buffer) {
            sink.send_to_peer(queued, from);
        }
    }

    fn find_sender(&self, packet: &Packet<'_>) -> Option<u32> {
        let session = match packet {
            Packet::HandshakeInit(handshake) => {
                let caller =
                    parse_handshake_anon(&StaticSecret::from(self.key.0), &self.public_key, handshake)
                        .ok()?;
                return self.numbers.get(&caller.peer_static_public).copied();
            }
            Packet::HandshakeResponse(packet) => packet.receiver_idx,
            Packet::PacketCookieReply(packet) => packet.receiver_idx,
            Packet::PacketData(packet) => packet.receiver_idx,
        };
        Some(session >> SESSION_BITS)
    }
}

fn find_route(routes: &BTreeMap<IpAddr, (IpNet, u32)>, address: IpAddr) -> Option<u32> {
    let (_, (range, number)) = routes.range(..=address).next_back()?;
    range.contains(&address).then_some(*number)
}

fn send(result: TunnResult<'_>, endpoint: Option<SocketAddr>, sink: &impl PacketSink) {
    if let (TunnResult::WriteToNetwork(datagram), Some(endpoint)) = (result, endpoint) {
        sink.send_to_peer(datagram, endpoint);
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use xebec_netlink::wireguard::WireGuardPeer;

    use super::*;

    #[derive(Default)]
    struct Wire {
        datagrams: RefCell<Vec<(Vec<u8>, SocketAddr)>>,
        delivered: RefCell<Vec<Vec<u8>>>,
    }

    impl PacketSink for Wire {
        fn send_to_peer(&self, datagram: &[u8], endpoint: SocketAddr) {
            self.datagrams.borrow_mut().insert(0, (datagram.to_vec(), endpoint));
        }

        fn send_to_host(&self, packet: &[u8]) {
            self.delivered.borrow_mut().push(packet.to_vec());
        }
    }

    #[test]
    fn a_peer_sends_only_from_its_own_ranges_and_is_answered_where_it_called_from() {
        let address = |node: u8| SocketAddr::from(([192, 0, 2, node], node.into()));
        let key = |node: u8| WireGuardKey([node + 1; 32]);
        let mut nodes = [(0, 1), (1, 0)].map(|(own, other)| {
            let peer = WireGuardPeer {
                endpoint: (own == 0).then(|| address(other)),
                ranges: vec![IpNet::new_assert([10, 0, other, 0].into(), 24)],
            };
            let mut node = PeerSessions::new(key(own));
            node.set_peers(&[(key(other).public_key(), peer)].into());
            node
        });
        let wire = Wire::default();
        let packet =
            |from: u8, to: u8| vec![0x45, 0, 0, 20, 0, 0, 0, 0, 64, 6, 0, 0, 10, 0, from, 2, 10, 0, to, 2];
        for (sender, from, to) in [(1, 1, 0), (0, 7, 1), (0, 0, 1), (0, 0, 7)] {
            nodes[sender].encrypt(&packet(from, to), &wire);
        }
        for (datagram, to) in std::iter::from_fn(|| wire.datagrams.borrow_mut().pop()) {
            // The second is a replay.
            (0..2).for_each(|_| {
                nodes[usize::from(to.port())].decrypt(&datagram, address(1 - to.port() as u8), &wire)
            });
        }
        assert_eq!(wire.delivered.take(), [packet(0, 1), packet(1, 0)]);
    }
}
