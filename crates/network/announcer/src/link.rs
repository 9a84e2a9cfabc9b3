//! Runs the elections of one IP family on one interface.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::{IpAddr, Ipv6Addr};
use std::time::Duration;

use nix::libc;
use rustix::time::{ClockId, clock_gettime};
use socket2::{Domain, SockAddr, SockAddrStorage, SockFilter, Socket, Type};
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout_at};
use xebec_apimachinery::ip::{IpFamily, octets};
use xxhash_rust::xxh3::xxh3_64;

use crate::conflict_check::ConflictCheck;
use crate::election::{Broadcast, ElectionState, TICK};
use crate::frames::{self, ADVERTISEMENT, MacAddress, NeighborMessage, SOLICITATION};
use crate::{AddressLeases, AddressSet, CHECK_INTERVAL, SharedLeases};

const MAX_FRAME_BYTES: usize = 256;

pub(crate) async fn run(
    interface: String,
    family: IpFamily,
    addresses: watch::Receiver<AddressSet>,
    leases: SharedLeases,
) {
    let mut logged = None;
    loop {
        let Err(error) =
            async { LinkElections::open(&interface, family)?.serve(&addresses, &leases).await }.await;
        if logged.replace(error.kind()) != Some(error.kind()) {
            tracing::error!(interface, %error, "cannot announce addresses; retrying");
        }
        sleep(CHECK_INTERVAL).await;
    }
}

struct LinkElections {
    /// A packet socket. tokio sends and receives on it as on any datagram socket.
    socket: UdpSocket,
    index: u32,
    mac: MacAddress,
    candidacies: BTreeMap<IpAddr, Candidacy>,
}

struct Candidacy {
    state: ElectionState,
    conflict_check: ConflictCheck,
    is_logged_as_held: bool,
    /// Makes switches and the interface deliver the questions for an IPv6 address.
    _group_member: Option<Socket>,
}

impl LinkElections {
    fn open(interface: &str, family: IpFamily) -> io::Result<Self> {
        let link = nix::ifaddrs::getifaddrs()?
            .filter(|it| it.interface_name == interface)
            .find_map(|it| it.address?.as_link_addr().copied());
        let (index, mac) = link
            .filter(|link| link.hatype() == libc::ARPHRD_ETHER)
            .and_then(|link| Some((link.ifindex() as u32, link.addr()?)))
            .ok_or_else(|| io::Error::other("it is not Ethernet"))?;
        let socket = Socket::new(Domain::PACKET, Type::RAW.nonblocking(), None)?;
        if family == IpFamily::V6 {
            socket.attach_filter(&only_neighbor_discovery())?;
        }
        socket.bind(&link_address(index, family.pick(libc::ETH_P_ARP, libc::ETH_P_IPV6) as u16))?;
        Ok(Self { socket: UdpSocket::from_std(socket.into())?, index, mac, candidacies: BTreeMap::new() })
    }

    async fn serve(
        mut self,
        addresses: &watch::Receiver<AddressSet>,
        leases: &SharedLeases,
    ) -> io::Result<Infallible> {
        let mut frame = [0; MAX_FRAME_BYTES];
        loop {
            self.tick(
                &addresses.borrow(),
                &mut leases.lock().expect("lock is not poisoned"),
                monotonic_now(),
            )?;
            let next_tick = Instant::now() + TICK;
            while Instant::now() < next_tick
                && let Ok(length) = timeout_at(next_tick, self.socket.recv(&mut frame)).await
            {
                if let Some(message) =
                    NeighborMessage::parse(&frame[..length?]).filter(|it| it.sender != self.mac)
                    && let Some(answer) = self.hear(&message, monotonic_now())
                {
                    send(&self.socket, &answer)?;
                }
            }
        }
    }

    fn tick(&mut self, addresses: &AddressSet, leases: &mut AddressLeases, now: Duration) -> io::Result<()> {
        self.candidacies.retain(|address, _| addresses.contains(address));
        for &address in
            addresses.iter().filter(|address| !self.candidacies.contains_key(address)).collect::<Vec<_>>()
        {
            let _group_member = match address {
                IpAddr::V4(_) => None,
                IpAddr::V6(address) => Some(join_group(address, self.index)?),
            };
            let inherited = leases.get(&address).map(|&claimed_at| ElectionState::Holding { claimed_at });
            let state = inherited.unwrap_or(ElectionState::new(now));
            let conflict_check = ConflictCheck::default();
            self.candidacies.insert(
                address,
                Candidacy { state, conflict_check, is_logged_as_held: false, _group_member },
            );
        }
        for (address, Candidacy { state, conflict_check, is_logged_as_held, .. }) in &mut self.candidacies {
            if let Some(message) = state.tick(now) {
                send(&self.socket, &frames::broadcast(message, self.mac, *address))?;
                if message == Broadcast::Claim && conflict_check.start_if_due(now) {
                    send(&self.socket, &frames::broadcast(Broadcast::Probe, self.mac, *address))?;
                }
            }
            match *state {
                ElectionState::Holding { claimed_at } => leases.insert(*address, claimed_at),
                _ => leases.remove(address),
            };
            match (std::mem::replace(is_logged_as_held, state.holds(now)), state.holds(now)) {
                (false, true) => tracing::info!(%address, "announcing"),
                (true, false) => tracing::info!(%address, "no longer announcing"),
                _ => {}
            }
        }
        Ok(())
    }

    /// Returns the frame to answer with.
    fn hear(&mut self, message: &NeighborMessage, now: Duration) -> Option<Vec<u8>> {
        let is_stronger = |address: IpAddr| rank(message.sender, address) > rank(self.mac, address);
        if let Some(candidacy) = self.candidacies.get_mut(&message.claimed) {
            let is_conflict = candidacy.state.holds(now) && candidacy.conflict_check.awaits_answer(now);
            if is_conflict {
                let device = message.sender.map(|byte| format!("{byte:02x}")).join(":");
                tracing::warn!(address = %message.claimed, device, "another device has the address; yielding");
            }
            candidacy.state.hear(Broadcast::Claim, is_conflict || is_stronger(message.claimed), now);
        }
        let address = message.asked?;
        let state = &mut self.candidacies.get_mut(&address)?.state;
        if message.claimed.is_unspecified() {
            let answer = state.hear(Broadcast::Probe, is_stronger(address), now)?;
            return Some(frames::broadcast(answer, self.mac, address));
        }
        if state.holds(now) { message.answer(self.mac) } else { None }
    }
}

/// Unlike an [`Instant`], it means the same to another process.
fn monotonic_now() -> Duration {
    clock_gettime(ClockId::Monotonic).try_into().unwrap_or_default()
}

/// Spreads addresses over the hosts.
fn rank(host: MacAddress, address: IpAddr) -> u64 {
    xxh3_64(&[&host[..], &octets(address)].concat())
}

/// A full queue loses the frame, as the network might.
fn send(socket: &UdpSocket, frame: &[u8]) -> io::Result<()> {
    match socket2::SockRef::from(socket).send(frame) {
        Err(error) if !matches!(error.raw_os_error(), Some(libc::EAGAIN | libc::ENOBUFS)) => Err(error),
        _ => Ok(()),
    }
}

fn join_group(address: Ipv6Addr, interface: u32) -> io::Result<Socket> {
    let socket = Socket::new(Domain::IPV6, Type::DGRAM, None)?;
    socket.join_multicast_v6(&frames::solicited_group(address), interface).map(|()| socket)
}

/// Classic BPF on the next header of IPv6, and on the type of ICMPv6.
fn only_neighbor_discovery() -> [SockFilter; 7] {
    let load_byte = |offset: u32| SockFilter::new(0x30, 0, 0, offset);
    let skip =
        |value: u8, if_equal: u8, otherwise: u8| SockFilter::new(0x15, if_equal, otherwise, value.into());
    let keep = |bytes: u32| SockFilter::new(0x06, 0, 0, bytes);
    [
        load_byte(20),
        skip(libc::IPPROTO_ICMPV6 as u8, 0, 4),
        load_byte(54),
        skip(SOLICITATION, 1, 0),
        skip(ADVERTISEMENT, 0, 1),
        keep(u32::MAX),
        keep(0),
    ]
}

#[allow(unsafe_code, reason = "neither nix nor socket2 builds the address of a packet socket")]
fn link_address(interface: u32, ether_type: u16) -> SockAddr {
    let mut storage = SockAddrStorage::zeroed();
    // SAFETY: `sockaddr_ll` is a socket address for which zero is valid, and family and length say that it is one.
    unsafe {
        let link = storage.view_as::<libc::sockaddr_ll>();
        link.sll_family = libc::AF_PACKET as u16;
        link.sll_protocol = ether_type.to_be();
        link.sll_ifindex = interface.cast_signed();
        SockAddr::new(storage, size_of::<libc::sockaddr_ll>() as libc::socklen_t)
    }
}

#[cfg(test)]
mod tests {
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixDatagram;

    use super::*;

    #[tokio::test]
    async fn a_holder_yields_to_a_weaker_device_for_as_long_as_that_answers_probes() {
        let address = IpAddr::from([192, 0, 2, 1]);
        let mut by_rank = [[2; 6], [4; 6]];
        by_rank.sort_by_key(|mac| rank(*mac, address));
        let [device, mac] = by_rank;
        let (socket, wire) = UnixDatagram::pair().expect("sockets");
        socket.set_nonblocking(true).and(wire.set_nonblocking(true)).expect("set");
        let socket = UdpSocket::from_std(OwnedFd::from(socket).into()).expect("registered");
        let mut link = LinkElections { socket, index: 0, mac, candidacies: BTreeMap::new() };
        let mut frame = [0; MAX_FRAME_BYTES];
        let mut now = Duration::ZERO;
        for has_device in [false, true, true, false] {
            for _ in 0..60 {
                now += TICK;
                link.tick(&[address].into(), &mut AddressLeases::new(), now).expect("sent");
                while let Ok(length) = wire.recv(&mut frame) {
                    if has_device && frame[..length] == frames::broadcast(Broadcast::Probe, mac, address) {
                        link.hear(&NeighborMessage { sender: device, claimed: address, asked: None }, now);
                    }
                }
            }
            assert_eq!(link.candidacies[&address].state.holds(now), !has_device, "{now:?}");
        }
    }
}
