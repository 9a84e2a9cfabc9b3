//! A port on loopback that refuses connections.

use std::net::{Ipv4Addr, SocketAddr};

use tokio::net::TcpSocket;

/// A socket that is bound but does not listen. Unlike a port that is merely free, no other test can take it.
pub struct ClosedPort {
    socket: TcpSocket,
}

impl ClosedPort {
    /// # Panics
    /// If no port is free.
    #[must_use]
    pub fn bind() -> Self {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind((Ipv4Addr::LOCALHOST, 0).into()).expect("a port is free");
        Self { socket }
    }

    /// # Panics
    /// If the system does not tell it.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.socket.local_addr().expect("the socket is bound")
    }
}
