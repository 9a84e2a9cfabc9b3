//! Opens sockets that may use addresses which the host does not have.

use std::io;

use socket2::{Domain, Protocol, Socket, Type};
use xebec_apimachinery::ip::IpFamily;

/// A socket that never blocks. A raw one sends whole IP packets.
pub(crate) fn open_socket(family: IpFamily, kind: Type, is_transparent: bool) -> io::Result<Socket> {
    let protocol = (kind == Type::RAW).then(|| Protocol::from(nix::libc::IPPROTO_RAW));
    let socket = Socket::new(family.pick(Domain::IPV4, Domain::IPV6), kind.nonblocking(), protocol)?;
    match family {
        IpFamily::V4 => socket.set_ip_transparent_v4(is_transparent)?,
        IpFamily::V6 => socket.set_ip_transparent_v6(is_transparent)?,
    }
    Ok(socket)
}
