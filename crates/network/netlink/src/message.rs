//! A minimal netlink client: encodes messages, sends them as a batch and reads the
//! acknowledgments, or lists objects.
//!
//! A message is a header, a fixed part and nested attributes. `send` returns when the kernel has
//! answered every message that asks for an acknowledgment.

use netlink_sys::{Socket, SocketAddr};
use nix::sys::socket::{setsockopt, sockopt};
use xebec_apimachinery::ip::IpFamily;

const NLM_F_REQUEST: u16 = 0x01;
const NLM_F_ACK: u16 = 0x04;
const NLM_F_DUMP: u16 = 0x300;
/// Replace an existing object.
pub(crate) const NLM_F_REPLACE: u16 = 0x100;
/// Fail if the object exists.
pub(crate) const NLM_F_EXCL: u16 = 0x200;
/// Create the object if it does not exist.
pub(crate) const NLM_F_CREATE: u16 = 0x400;
/// Append to a list.
pub(crate) const NLM_F_APPEND: u16 = 0x800;

const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const NLA_F_NESTED: u16 = 0x8000;
const HEADER_BYTES: usize = 16;
const MIN_SEND_BUFFER_BYTES: usize = 256 * 1024;

/// Why a batch failed.
#[derive(Debug, thiserror::Error)]
pub enum NetlinkError {
    /// A socket call failed.
    #[error("netlink socket: {0}")]
    Socket(#[from] std::io::Error),
    /// The kernel refused a message.
    #[error("the kernel refused to {action}: {source}")]
    Refused {
        /// What the message asked for.
        action: &'static str,
        /// The errno.
        #[source]
        source: std::io::Error,
    },
    /// Acknowledgments are missing.
    #[error("the kernel acknowledged {received} of {expected} netlink messages")]
    MissingAcknowledgments {
        /// Received acknowledgments.
        received: usize,
        /// Messages that asked for an acknowledgment.
        expected: usize,
    },
}

impl NetlinkError {
    /// The errno of a refusal.
    pub(crate) fn errno(&self) -> Option<i32> {
        match self {
            Self::Refused { source, .. } => source.raw_os_error(),
            _ => None,
        }
    }
}

/// Messages that are sent in one datagram.
#[derive(Default)]
pub(crate) struct MessageBatch {
    bytes: Vec<u8>,
    /// By sequence number.
    messages: Vec<BatchedMessage>,
}

struct BatchedMessage {
    /// What the message asks for, in the words of an error.
    action: &'static str,
    wants_acknowledgment: bool,
}

impl MessageBatch {
    /// Adds a message. `kind` is its type, `fixed` the part before the attributes. `action` completes
    /// "the kernel refused to …".
    pub(crate) fn add(
        &mut self,
        action: &'static str,
        kind: u16,
        flags: u16,
        fixed: &[u8],
        attributes: &Attributes,
    ) {
        self.push(action, kind, flags | NLM_F_ACK, fixed, attributes);
    }

    /// Like [`Self::add`], but the kernel answers only a failure, unless the flags ask for more.
    pub(crate) fn push(
        &mut self,
        action: &'static str,
        kind: u16,
        flags: u16,
        fixed: &[u8],
        attributes: &Attributes,
    ) {
        let length = HEADER_BYTES + padded(fixed.len()) + attributes.0.len();
        let sequence = u32::try_from(self.messages.len()).expect("a batch is short");
        self.bytes.extend(u32::try_from(length).expect("a message is short").to_ne_bytes());
        self.bytes.extend(kind.to_ne_bytes());
        self.bytes.extend((flags | NLM_F_REQUEST).to_ne_bytes());
        self.bytes.extend(sequence.to_ne_bytes());
        self.bytes.extend(0_u32.to_ne_bytes());
        self.bytes.extend(fixed);
        self.bytes.resize(self.bytes.len() + padded(fixed.len()) - fixed.len(), 0);
        self.bytes.extend(&attributes.0);
        self.messages.push(BatchedMessage { action, wants_acknowledgment: flags & NLM_F_ACK != 0 });
    }

    /// Sends the batch and reads the acknowledgments.
    ///
    /// # Errors
    /// The first refusal.
    pub(crate) fn send(self, protocol: i32) -> Result<(), NetlinkError> {
        self.send_on(&connect(protocol)?)
    }

    pub(crate) fn send_on(self, socket: &Socket) -> Result<(), NetlinkError> {
        socket.set_cap_ack(true)?;
        // A batch is one datagram of any length. Without the right to raise the limit, the default
        // is enough for some thousand set elements.
        let buffer_bytes = self.bytes.len().saturating_mul(2).max(MIN_SEND_BUFFER_BYTES);
        let _ = setsockopt(socket, sockopt::SndBufForce, &buffer_bytes);
        socket.send(&self.bytes, 0)?;
        let expected = self.messages.iter().filter(|message| message.wants_acknowledgment).count();
        let mut received = 0;
        let mut overflow = None;
        loop {
            match socket.recv_from_full() {
                Ok((datagram, _)) => received += self.count_acknowledgments(&datagram)?,
                Err(error) if error.kind() == std::io::ErrorKind::WouldBlock => break,
                // The socket is full of refusals, and the first one follows.
                Err(error) if error.raw_os_error() == Some(nix::libc::ENOBUFS) => overflow = Some(error),
                Err(error) => return Err(error.into()),
            }
        }
        if received < expected {
            return Err(NetlinkError::MissingAcknowledgments { received, expected });
        }
        overflow.map_or(Ok(()), |error| Err(error.into()))
    }

    /// Counts the acknowledgments in a datagram.
    fn count_acknowledgments(&self, datagram: &[u8]) -> Result<usize, NetlinkError> {
        let acknowledgments = split_messages(datagram).filter(|(_, kind, _)| *kind == NLMSG_ERROR);
        acknowledgments.map(|(message, _, sequence)| self.check_status(message, sequence).map(|()| 1)).sum()
    }

    /// Fails if an acknowledgment, or the end of a list, carries an errno.
    fn check_status(&self, message: &[u8], sequence: usize) -> Result<(), NetlinkError> {
        let code = message.get(HEADER_BYTES..).and_then(<[u8]>::first_chunk);
        let code = code.map_or(0, |code| i32::from_ne_bytes(*code));
        if code == 0 {
            return Ok(());
        }
        let action = self.messages.get(sequence).map_or("send a batch", |message| message.action);
        Err(NetlinkError::Refused {
            action,
            source: std::io::Error::from_raw_os_error(code.saturating_neg()),
        })
    }

    /// Lists objects, and returns the attributes of each. The arguments are those of [`Self::add`].
    pub(crate) fn dump(
        protocol: i32,
        action: &'static str,
        kind: u16,
        fixed: &[u8],
        filter: &Attributes,
    ) -> Result<Vec<Attributes>, NetlinkError> {
        let objects = Self::dump_bodies(protocol, action, kind, fixed, filter)?;
        Ok(objects.into_iter().filter_map(|body| Attributes::behind(&body, fixed.len())).collect())
    }

    /// Like [`Self::dump`], but returns all that follows the header of each message.
    pub(crate) fn dump_bodies(
        protocol: i32,
        action: &'static str,
        kind: u16,
        fixed: &[u8],
        filter: &Attributes,
    ) -> Result<Vec<Vec<u8>>, NetlinkError> {
        let mut request = Self::default();
        request.push(action, kind, NLM_F_DUMP, fixed, filter);
        let socket = connect(protocol)?;
        socket.send(&request.bytes, 0)?;
        let mut objects = Vec::new();
        loop {
            let (datagram, _) = socket.recv_from_full()?;
            for (message, kind, sequence) in split_messages(&datagram) {
                if kind == NLMSG_DONE || kind == NLMSG_ERROR {
                    return request.check_status(message, sequence).map(|()| objects);
                }
                objects.push(message[HEADER_BYTES..].to_vec());
            }
        }
    }
}

/// Opens a socket that never waits: the kernel queues each answer during the previous call.
pub(crate) fn connect(protocol: i32) -> std::io::Result<Socket> {
    let socket = Socket::new(protocol)?;
    socket.bind_auto()?;
    socket.connect(&SocketAddr::new(0, 0))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// The attributes of each message in a datagram, behind a fixed part of this length.
pub(crate) fn parse_messages(datagram: &[u8], fixed_bytes: usize) -> impl Iterator<Item = Attributes> {
    split_messages(datagram)
        .filter_map(move |(message, ..)| Attributes::behind(message, HEADER_BYTES + fixed_bytes))
}

/// Each message with its type and sequence number.
fn split_messages(mut datagram: &[u8]) -> impl Iterator<Item = (&[u8], u16, usize)> {
    std::iter::from_fn(move || {
        let (length, kind, sequence) = parse_header(datagram)?;
        let message = datagram.get(..length)?;
        datagram = datagram.get(padded(length)..).unwrap_or_default();
        Some((message, kind, sequence))
    })
}

/// Length, type and sequence number of the first message.
fn parse_header(datagram: &[u8]) -> Option<(usize, u16, usize)> {
    let word = |at: usize| Some(u32::from_ne_bytes(datagram.get(at..at + 4)?.try_into().ok()?));
    let length = usize::try_from(word(0)?).ok().filter(|length| *length >= HEADER_BYTES)?;
    let kind = u16::from_ne_bytes(datagram.get(4..6)?.try_into().ok()?);
    Some((length, kind, usize::try_from(word(8)?).ok()?))
}

/// `AF_INET` or `AF_INET6`, which netfilter uses too.
pub(crate) fn family_number(family: IpFamily) -> u8 {
    family.pick(2, 10)
}

/// Rounds up to the four-byte alignment of netlink.
fn padded(length: usize) -> usize {
    length.next_multiple_of(4)
}

/// A list of attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Attributes(Vec<u8>);

impl Attributes {
    /// The attributes that follow a fixed part of this length.
    pub(crate) fn behind(bytes: &[u8], fixed_bytes: usize) -> Option<Self> {
        Some(Self(bytes.get(padded(fixed_bytes)..)?.to_vec()))
    }

    /// Adds raw bytes.
    pub(crate) fn bytes(mut self, kind: u16, value: &[u8]) -> Self {
        let length = u16::try_from(4 + value.len()).expect("an attribute is shorter than 64 KiB");
        self.0.extend(length.to_ne_bytes());
        self.0.extend(kind.to_ne_bytes());
        self.0.extend(value);
        self.0.resize(padded(self.0.len()), 0);
        self
    }

    /// Adds a NUL-terminated string.
    pub(crate) fn text(self, kind: u16, value: &str) -> Self {
        let mut bytes = value.as_bytes().to_vec();
        bytes.push(0);
        self.bytes(kind, &bytes)
    }

    /// Adds a number in network byte order, which nf_tables expects.
    pub(crate) fn be32(self, kind: u16, value: u32) -> Self {
        self.bytes(kind, &value.to_be_bytes())
    }

    /// Adds a number in host byte order, which rtnetlink expects.
    pub(crate) fn ne32(self, kind: u16, value: u32) -> Self {
        self.bytes(kind, &value.to_ne_bytes())
    }

    /// Adds nested attributes.
    pub(crate) fn nested(self, kind: u16, value: &Self) -> Self {
        self.bytes(kind | NLA_F_NESTED, &value.0)
    }

    /// The value of the first attribute of this kind.
    pub(crate) fn find(&self, kind: u16) -> Option<&[u8]> {
        let mut rest = self.0.as_slice();
        loop {
            let [a, b, c, d] = *rest.first_chunk()?;
            let length = usize::from(u16::from_ne_bytes([a, b]));
            let value = rest.get(4..length)?;
            if u16::from_ne_bytes([c, d]) & !NLA_F_NESTED == kind {
                return Some(value);
            }
            rest = rest.get(padded(length)..)?;
        }
    }

    pub(crate) fn find_array<const N: usize>(&self, kind: u16) -> Option<[u8; N]> {
        self.find(kind)?.try_into().ok()
    }

    pub(crate) fn find_text(&self, kind: u16) -> Option<&str> {
        std::ffi::CStr::from_bytes_until_nul(self.find(kind)?).ok()?.to_str().ok()
    }

    pub(crate) fn find_nested(&self, kind: u16) -> Option<Self> {
        Some(Self(self.find(kind)?.to_vec()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_are_aligned_and_nested() {
        let inner = Attributes::default().text(1, "ab").be32(2, 7);
        let outer = Attributes::default().nested(4, &inner);
        let expected: Vec<u8> = [
            &20_u16.to_ne_bytes()[..],
            &0x8004_u16.to_ne_bytes(),
            &7_u16.to_ne_bytes(),
            &1_u16.to_ne_bytes(),
            b"ab\0\0",
            &8_u16.to_ne_bytes(),
            &2_u16.to_ne_bytes(),
            &[0, 0, 0, 7],
        ]
        .concat();
        assert_eq!(outer.0, expected);
        assert_eq!(
            (inner.find_text(1), inner.find_array(2), inner.find(3)),
            (Some("ab"), Some([0, 0, 0, 7]), None)
        );
        assert_eq!(outer.find_nested(4), Some(inner));
        assert_eq!(Attributes(vec![0; 8]).find(1), None, "a length of zero ends the search");
    }

    #[test]
    fn an_error_names_its_message() {
        let mut messages = MessageBatch::default();
        messages.push("begin", 16, 0, &[0; 4], &Attributes::default());
        messages.add("create a table", 1, 0, &[0; 4], &Attributes::default());
        let mut answer = Vec::new();
        answer.extend(36_u32.to_ne_bytes());
        answer.extend(NLMSG_ERROR.to_ne_bytes());
        answer.extend(0_u16.to_ne_bytes());
        answer.extend(1_u32.to_ne_bytes());
        answer.extend(0_u32.to_ne_bytes());
        answer.extend((-1_i32).to_ne_bytes());
        answer.extend([0; 16]);
        let error = messages.count_acknowledgments(&answer).expect_err("refused");
        assert_eq!(error.errno(), Some(1));
        assert!(error.to_string().starts_with("the kernel refused to create a table"));
        assert_eq!(messages.count_acknowledgments(&[1, 2, 3]).expect("a truncated header is ignored"), 0);
    }
}
