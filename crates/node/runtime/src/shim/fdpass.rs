//! Passes messages with an optional file descriptor over a socket pair.

use std::io::{self, IoSlice, IoSliceMut};
use std::mem::MaybeUninit;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};

use nix::sys::socket::{AddressFamily, SockFlag, SockType, socketpair};
use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage,
    SendFlags, recvmsg, sendmsg,
};

/// The maximum size of a message.
const MAX_MESSAGE_BYTES: usize = 64 << 10;
/// The size of the control message of one descriptor.
const CONTROL_BYTES: usize = rustix::cmsg_space!(ScmRights(1));

/// Creates two connected sockets with close-on-exec.
pub(super) fn pair() -> io::Result<(OwnedFd, OwnedFd)> {
    Ok(socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_CLOEXEC)?)
}

/// Sends a message and an optional descriptor.
pub(super) fn send(socket: &impl AsFd, message: &[u8], fd: Option<BorrowedFd<'_>>) -> io::Result<()> {
    let message = &message[..message.len().min(MAX_MESSAGE_BYTES)];
    let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = SendAncillaryBuffer::new(&mut space);
    if fd.is_some() {
        control.push(SendAncillaryMessage::ScmRights(fd.as_slice()));
    }
    sendmsg(socket, &[IoSlice::new(message)], &mut control, SendFlags::NOSIGNAL)?;
    Ok(())
}

/// Receives a message and its descriptor. An empty message means that the other end was closed.
pub(super) fn receive(socket: &impl AsFd) -> io::Result<(Vec<u8>, Option<OwnedFd>)> {
    let mut message = vec![0; MAX_MESSAGE_BYTES];
    let mut space = [MaybeUninit::uninit(); CONTROL_BYTES];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    let received =
        recvmsg(socket, &mut [IoSliceMut::new(&mut message)], &mut control, RecvFlags::CMSG_CLOEXEC)?;
    message.truncate(received.bytes);
    let fd = match control.drain().next() {
        Some(RecvAncillaryMessage::ScmRights(mut fds)) => fds.next(),
        _ => None,
    };
    Ok((message, fd))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::File;
    use std::io::{Read, Seek, Write};

    #[test]
    fn a_descriptor_travels_with_its_message() {
        let (near, far) = pair().expect("pair");
        let mut file = tempfile::tempfile().expect("tempfile");
        file.write_all(b"through").expect("writes");
        send(&near, b"here", Some(file.as_fd())).expect("sends");
        send(&near, b"none", None).expect("sends");
        let (message, fd) = receive(&far).expect("receives");
        let mut copy = File::from(fd.expect("a descriptor"));
        let mut text = String::new();
        copy.rewind().expect("rewinds");
        copy.read_to_string(&mut text).expect("reads");
        assert_eq!((message.as_slice(), text.as_str()), (b"here".as_slice(), "through"));
        let (message, fd) = receive(&far).expect("receives");
        assert_eq!((message.as_slice(), fd.is_none()), (b"none".as_slice(), true));
        drop(near);
        assert!(receive(&far).expect("receives").0.is_empty());
    }
}
