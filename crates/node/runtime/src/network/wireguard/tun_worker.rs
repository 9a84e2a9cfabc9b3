//! The thread that moves packets between a TUN device and WireGuard's UDP port.

use std::fs::File;
use std::io::{self, ErrorKind, Read as _, Write as _};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, poll};
use nix::sys::socket::{setsockopt, sockopt};
use socket2::{Domain, Socket, Type};
use tokio::sync::watch;

use super::sessions::{BUFFER_BYTES, PacketSink, PeerSessions};
use super::{WIREGUARD_NAME, WIREGUARD_PORT, WireGuardNetwork};

const TICK: Duration = Duration::from_millis(500);
/// How soon an idle thread sees a new configuration.
const POLL_MS: u8 = 50;
/// Packets of one direction before the other has its turn.
const BATCH: usize = 64;
const SOCKET_BUFFER_BYTES: usize = 4 << 20;

/// Dropping it ends the thread, and leaves the device.
pub(super) struct TunWorker(Option<(watch::Sender<Option<WireGuardNetwork>>, JoinHandle<()>)>);

impl TunWorker {
    pub(super) fn start() -> io::Result<Self> {
        let ends = TunnelEnds { tun: open_tun()?, udp: open_port()? };
        let (sender, networks) = watch::channel(None);
        let thread = std::thread::Builder::new().name("wireguard".into()).spawn(move || {
            if let Err(error) = ends.serve(networks) {
                tracing::warn!(%error, "the WireGuard device has failed");
            }
        })?;
        Ok(Self(Some((sender, thread))))
    }

    pub(super) fn is_running(&self) -> bool {
        self.0.as_ref().is_some_and(|(_, thread)| !thread.is_finished())
    }

    pub(super) fn configure(&self, network: WireGuardNetwork) {
        if let Some((sender, _)) = &self.0 {
            sender.send_replace(Some(network));
        }
    }
}

impl Drop for TunWorker {
    /// A new worker needs the port and the device.
    fn drop(&mut self) {
        if let Some((sender, thread)) = self.0.take() {
            drop(sender);
            drop(thread.join());
        }
    }
}

struct TunnelEnds {
    tun: File,
    udp: UdpSocket,
}

impl PacketSink for TunnelEnds {
    fn send_to_peer(&self, datagram: &[u8], endpoint: SocketAddr) {
        let _ = self.udp.send_to(datagram, endpoint);
    }

    fn send_to_host(&self, packet: &[u8]) {
        let _ = (&self.tun).write(packet);
    }
}

impl TunnelEnds {
    fn serve(&self, mut networks: watch::Receiver<Option<WireGuardNetwork>>) -> io::Result<()> {
        let mut sessions = None::<PeerSessions>;
        let mut buffer = vec![0; BUFFER_BYTES];
        let mut next_tick = Instant::now();
        while let Ok(has_changed) = networks.has_changed() {
            if has_changed && let Some(network) = networks.borrow_and_update().clone() {
                sessions.take_if(|sessions| sessions.key != network.key);
                sessions.get_or_insert_with(|| PeerSessions::new(network.key)).set_peers(&network.peers);
                next_tick = Instant::now();
            }
            if let Some(sessions) = &mut sessions {
                if Instant::now() >= next_tick {
                    sessions.tick(self);
                    next_tick = Instant::now() + TICK;
                }
                self.move_packets(sessions, &mut buffer)?;
            }
            match poll(
                &mut [self.tun.as_fd(), self.udp.as_fd()].map(|end| PollFd::new(end, PollFlags::POLLIN)),
                POLL_MS,
            ) {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn move_packets(&self, sessions: &mut PeerSessions, buffer: &mut [u8]) -> io::Result<()> {
        for _ in 0..BATCH {
            let Ok((length, from)) = self.udp.recv_from(buffer) else { break };
            sessions.decrypt(&buffer[..length], from, self);
        }
        for _ in 0..BATCH {
            match (&self.tun).read(buffer) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                length => sessions.encrypt(&buffer[..length?], self),
            }
        }
        Ok(())
    }
}

/// For both IP families, if the kernel has both.
fn open_port() -> io::Result<UdpSocket> {
    let socket = match Socket::new(Domain::IPV6, Type::DGRAM, None) {
        Ok(socket) => {
            socket.set_only_v6(false)?;
            socket.bind(&SocketAddr::from((Ipv6Addr::UNSPECIFIED, WIREGUARD_PORT)).into())?;
            socket.into()
        }
        Err(_) => UdpSocket::bind((Ipv4Addr::UNSPECIFIED, WIREGUARD_PORT))?,
    };
    // The default sizes only lose more packets in a burst.
    let _ = setsockopt(&socket, sockopt::RcvBufForce, &SOCKET_BUFFER_BYTES);
    let _ = setsockopt(&socket, sockopt::SndBufForce, &SOCKET_BUFFER_BYTES);
    socket.set_nonblocking(true).map(|()| socket)
}

/// Creates the device, or attaches to the one that an earlier process left.
#[allow(unsafe_code, reason = "nix has no ioctls of TUN")]
fn open_tun() -> io::Result<File> {
    let tun = File::options().read(true).write(true).custom_flags(libc::O_NONBLOCK).open("/dev/net/tun")?;
    // SAFETY: zero is valid for `ifreq`, and the kernel uses it only during the call.
    unsafe {
        let mut request: libc::ifreq = std::mem::zeroed();
        request
            .ifr_name
            .iter_mut()
            .zip(WIREGUARD_NAME.bytes())
            .for_each(|(to, byte)| *to = byte as libc::c_char);
        request.ifr_ifru.ifru_flags = (libc::IFF_TUN | libc::IFF_NO_PI) as libc::c_short;
        Errno::result(libc::ioctl(tun.as_raw_fd(), libc::TUNSETIFF, &raw mut request))?;
        Errno::result(libc::ioctl(tun.as_raw_fd(), libc::TUNSETPERSIST, 1_usize))?;
    }
    Ok(tun)
}
