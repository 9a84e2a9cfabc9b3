//! Encodes the nf_tables expressions that the rules use.
//!
//! The numbers are from `linux/netfilter/nf_tables.h`. A register holds four bytes; numbering
//! starts at 8.

use std::net::SocketAddr;

use xebec_apimachinery::ip::{IpFamily, octets};

use super::{NftSet, PacketField};
use crate::message::{Attributes, family_number};

const JUMP: i32 = -3;
const GOTO: i32 = -4;

/// A register.
#[derive(Clone, Copy)]
pub struct Register(u32);

/// The first register. An address or a key goes on into the next ones.
pub const R0: Register = Register(8);
/// The first register behind an address in [`R0`].
const R4: Register = Register(12);

/// The packet metadata that `meta` reads.
#[derive(Clone, Copy)]
pub enum Meta {
    /// The priority in the queues of interfaces.
    Priority = 2,
    /// The packet mark.
    Mark = 3,
    /// The name of the interface on which the packet arrived.
    InputName = 6,
    /// The network protocol.
    Family = 15,
    /// The transport protocol.
    Protocol = 16,
}

/// The header that `payload` reads.
#[derive(Clone, Copy)]
pub enum Header {
    /// The IP header.
    Network = 1,
    /// The TCP or UDP header.
    Transport = 2,
}

/// The expressions of a rule, evaluated in order.
#[derive(Clone, Default)]
pub struct Expressions {
    list: Attributes,
    /// Says where a packet has its addresses.
    family: IpFamily,
}

impl Expressions {
    /// Matches the packets of an IP family.
    pub fn for_family(family: IpFamily) -> Self {
        Self { family, ..Self::default() }.meta(Meta::Family, R0).equals(R0, &[family_number(family)])
    }

    /// Ends the rule.
    pub fn into_attributes(self) -> Attributes {
        self.list
    }

    fn push(self, name: &str, data: Attributes) -> Self {
        let expression = Attributes::default().text(1, name).nested(2, &data);
        Self { list: self.list.nested(1, &expression), ..self }
    }

    /// Loads metadata of the packet.
    pub fn meta(self, key: Meta, to: Register) -> Self {
        self.push("meta", Attributes::default().be32(1, to.0).be32(2, key as u32))
    }

    /// Sets these bits of the packet mark, and keeps the others.
    pub fn add_mark(self, bits: u32) -> Self {
        let mark = self.meta(Meta::Mark, R0).bitwise(R0, (!bits).to_ne_bytes(), bits.to_ne_bytes());
        mark.set_meta(Meta::Mark)
    }

    /// Sets metadata of the packet to the value of [`R0`].
    pub fn set_meta(self, key: Meta) -> Self {
        self.push("meta", Attributes::default().be32(2, key as u32).be32(3, R0.0))
    }

    /// Matches if the packet mark has none of these bits.
    pub fn lacks_mark(self, bits: u32) -> Self {
        self.meta(Meta::Mark, R0).bitwise(R0, bits.to_ne_bytes(), [0; 4]).equals(R0, &[0; 4])
    }

    /// Matches if the packet's socket has this mark. No rule can change that.
    pub fn has_socket_mark(self, mark: u32) -> Self {
        self.push("socket", Attributes::default().be32(1, 1).be32(2, R0.0)).equals(R0, &mark.to_ne_bytes())
    }

    /// Matches if the packet mark has these bits. `iptables` can read this match.
    pub fn has_mark(self, bits: u32) -> Self {
        self.meta(Meta::Mark, R0).bitwise(R0, bits.to_ne_bytes(), [0; 4]).equals(R0, &bits.to_ne_bytes())
    }

    /// `ct state established,related`.
    pub fn established_or_related(self) -> Self {
        self.has_state(0b110)
    }

    /// `ct state new`.
    pub fn starts_tracking(self) -> Self {
        self.has_state(0b1000)
    }

    /// `ct state untracked`.
    pub fn is_untracked(self) -> Self {
        self.has_state(0b100_0000)
    }

    /// `ct state invalid`.
    pub fn belongs_to_no_connection(self) -> Self {
        self.has_state(0b1)
    }

    fn has_state(self, states: u32) -> Self {
        let state = self.push("ct", Attributes::default().be32(1, R0.0).be32(2, 0));
        state.bitwise(R0, states.to_ne_bytes(), [0; 4]).differs(R0, &[0; 4])
    }

    /// Loads bytes of a header.
    pub fn payload(self, header: Header, offset: u32, length: u32, to: Register) -> Self {
        let data = Attributes::default().be32(1, to.0).be32(2, header as u32).be32(3, offset).be32(4, length);
        self.push("payload", data)
    }

    /// Writes [`R0`] into a header. If that header has a checksum, `checksum_offset` says where to correct it.
    pub fn set_payload(self, header: Header, offset: u32, length: u32, checksum_offset: Option<u32>) -> Self {
        let data = Attributes::default().be32(5, R0.0).be32(2, header as u32).be32(3, offset).be32(4, length);
        match checksum_offset {
            Some(offset) => self.push("payload", data.be32(6, 1).be32(7, offset)),
            None => self.push("payload", data),
        }
    }

    /// Loads fields into [`R0`] and the registers behind it.
    pub fn load_fields(mut self, fields: &[PacketField]) -> Self {
        let family = self.family;
        let mut to = R0;
        for field in fields {
            let bytes = field.key_bytes(family);
            self = match field {
                PacketField::Source => self.payload(Header::Network, family.pick(12, 8), bytes, to),
                PacketField::Destination => self.payload(Header::Network, family.pick(16, 24), bytes, to),
                PacketField::TransportProtocol => self.meta(Meta::Protocol, to),
                PacketField::DestinationPort => self.payload(Header::Transport, 2, 2, to),
                PacketField::Priority => self.meta(Meta::Priority, to),
            };
            to.0 += bytes / 4;
        }
        self
    }

    /// Matches if the register starts with the value.
    pub fn equals(self, register: Register, value: &[u8]) -> Self {
        self.compare(register, 0, value)
    }

    /// Matches unless the register starts with the value.
    pub fn differs(self, register: Register, value: &[u8]) -> Self {
        self.compare(register, 1, value)
    }

    /// Matches if the register starts with a big-endian number in this inclusive range.
    pub fn between(self, register: Register, first: &[u8], last: &[u8]) -> Self {
        match first == last {
            true => self.equals(register, first),
            false => self.compare(register, 5, first).compare(register, 3, last),
        }
    }

    fn compare(self, register: Register, operator: u32, value: &[u8]) -> Self {
        let value = Attributes::default().bytes(1, value);
        self.push("cmp", Attributes::default().be32(1, register.0).be32(2, operator).nested(3, &value))
    }

    /// `register = (register & mask) ^ xor`.
    pub fn bitwise<B: AsRef<[u8]>>(self, register: Register, mask: B, xor: B) -> Self {
        let value = |bytes: B| Attributes::default().bytes(1, bytes.as_ref());
        let data =
            Attributes::default().be32(1, register.0).be32(2, register.0).be32(3, mask.as_ref().len() as u32);
        self.push("bitwise", data.nested(4, &value(mask)).nested(5, &value(xor)))
    }

    /// Matches if the set has the packet's key.
    pub fn lookup(self, set: NftSet<'_>) -> Self {
        self.lookup_with(set, Attributes::default())
    }

    /// Matches unless the set has the packet's key.
    pub fn lookup_absent(self, set: NftSet<'_>) -> Self {
        self.lookup_with(set, Attributes::default().be32(5, 1))
    }

    /// Runs the chain that a map has for the packet's key, if any.
    pub fn jump_by_map(self, map: NftSet<'_>) -> Self {
        self.lookup_with(map, Attributes::default().be32(3, 0))
    }

    /// Loads into [`R0`] the value that a map has for the packet's key. Matches only if it has one.
    pub fn load_from_map(self, map: NftSet<'_>) -> Self {
        self.lookup_with(map, Attributes::default().be32(3, R0.0))
    }

    fn lookup_with(self, set: NftSet<'_>, options: Attributes) -> Self {
        self.load_fields(set.key).push("lookup", options.text(1, set.name).be32(2, R0.0))
    }

    /// Adds the packet's key to an expiring set. One that is there keeps its time.
    pub fn add_to_set(self, set: NftSet<'_>) -> Self {
        self.change_set(set, 0)
    }

    /// Adds the packet's key to an expiring set. One that is there gets its whole lifetime again.
    pub fn renew_in_set(self, set: NftSet<'_>) -> Self {
        self.change_set(set, 1)
    }

    fn change_set(self, set: NftSet<'_>, operation: u32) -> Self {
        self.load_fields(set.key)
            .push("dynset", Attributes::default().text(1, set.name).be32(3, operation).be32(4, R0.0))
    }

    /// Sends a copy of the packet to a [`PacketLog`](crate::PacketLog).
    pub fn log_to_group(self, group: u16) -> Self {
        self.push("log", Attributes::default().bytes(1, &group.to_be_bytes()))
    }

    /// Loads whether the packet's socket is transparent. Matches only if there is a socket,
    /// including a listening one.
    pub fn socket_is_transparent(self, to: Register) -> Self {
        self.push("socket", Attributes::default().be32(1, 0).be32(2, to.0))
    }

    /// Loads the address type of the destination by the routing tables, such as local.
    pub fn destination_type(self, to: Register) -> Self {
        self.push("fib", Attributes::default().be32(1, to.0).be32(2, 3).be32(3, 2))
    }

    /// Loads the address type of the source.
    pub fn source_type(self, to: Register) -> Self {
        self.push("fib", Attributes::default().be32(1, to.0).be32(2, 3).be32(3, 1))
    }

    /// Matches if the route to the source leaves through the packet's input interface. Kernels before 5.19
    /// allow this in prerouting only.
    pub fn has_reverse_path(self) -> Self {
        self.push("fib", Attributes::default().be32(1, R0.0).be32(2, 1).be32(3, 1 | 8)).differs(R0, &[0; 4])
    }

    /// Loads a constant.
    pub fn load(self, to: Register, value: &[u8]) -> Self {
        let value = Attributes::default().bytes(1, value);
        self.push("immediate", Attributes::default().be32(1, to.0).nested(2, &value))
    }

    fn load_socket_address(self, address: SocketAddr) -> Self {
        self.load(R0, &octets(address.ip())).load(R4, &address.port().to_be_bytes())
    }

    /// Delivers the packet to a socket.
    pub fn tproxy(self, socket: SocketAddr) -> Self {
        let data = Attributes::default().be32(1, family_number(self.family).into());
        self.load_socket_address(socket).push("tproxy", data.be32(2, R0.0).be32(3, R4.0))
    }

    /// Gives the connection another destination.
    pub fn dnat(self, to: SocketAddr) -> Self {
        let data = Attributes::default().be32(1, 1).be32(2, family_number(self.family).into());
        self.load_socket_address(to).push("nat", data.be32(3, R0.0).be32(5, R4.0))
    }

    /// `ct status dnat`.
    pub fn has_dnat(self) -> Self {
        let status = self.push("ct", Attributes::default().be32(1, R0.0).be32(2, 2));
        status.bitwise(R0, 0x20_u32.to_ne_bytes(), [0; 4]).differs(R0, &[0; 4])
    }

    /// Exempts the packet from connection tracking.
    pub fn notrack(self) -> Self {
        self.push("notrack", Attributes::default())
    }

    /// Ends this base chain. Other base chains still see the packet.
    pub fn accept(self) -> Self {
        self.verdict(1)
    }

    /// Discards the packet.
    pub fn drop(self) -> Self {
        self.verdict(0)
    }

    /// Runs a chain, and then the next rule unless that chain has decided.
    pub fn jump(self, chain: &str) -> Self {
        self.push("immediate", Attributes::default().be32(1, 0).nested(2, &jump_verdict(chain)))
    }

    /// Runs a chain instead of the rest of this one.
    pub fn goto(self, chain: &str) -> Self {
        self.push("immediate", Attributes::default().be32(1, 0).nested(2, &chain_verdict(GOTO, chain)))
    }

    fn verdict(self, code: u32) -> Self {
        let verdict = Attributes::default().be32(1, code);
        let data = Attributes::default().nested(2, &verdict);
        self.push("immediate", Attributes::default().be32(1, 0).nested(2, &data))
    }

    /// Rejects with a TCP reset.
    pub fn reject_with_reset(self) -> Self {
        self.push("reject", Attributes::default().be32(1, 1).bytes(2, &[0]))
    }

    /// Rejects with ICMP "port unreachable" of the packet's family.
    pub fn reject_with_icmp(self) -> Self {
        self.push("reject", Attributes::default().be32(1, 2).bytes(2, &[1]))
    }

    /// Gives the connection the address of the outgoing interface.
    pub fn masquerade(self) -> Self {
        self.push("masq", Attributes::default())
    }
}

pub(super) fn jump_verdict(chain: &str) -> Attributes {
    chain_verdict(JUMP, chain)
}

fn chain_verdict(code: i32, chain: &str) -> Attributes {
    Attributes::default().nested(2, &Attributes::default().bytes(1, &code.to_be_bytes()).text(2, chain))
}
