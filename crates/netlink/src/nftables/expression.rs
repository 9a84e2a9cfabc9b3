//! Encodes the nf_tables expressions that the rules use.
//!
//! The numbers are from `linux/netfilter/nf_tables.h`. A register holds four bytes; numbering
//! starts at 8.

use crate::message::Attributes;

/// A register.
#[derive(Clone, Copy)]
pub struct Register(u32);

/// The first of three consecutive registers, which together hold a concatenated key.
pub const R0: Register = Register(8);
/// The second register.
pub const R1: Register = Register(9);
/// The third register.
pub const R2: Register = Register(10);

/// The packet metadata that `meta` reads.
#[derive(Clone, Copy)]
pub enum Meta {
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
pub struct Expressions(Attributes);

impl Expressions {
    /// Ends the rule.
    pub fn into_attributes(self) -> Attributes {
        self.0
    }

    fn push(self, name: &str, data: Attributes) -> Self {
        let expression = Attributes::default().text(1, name).nested(2, &data);
        Self(self.0.nested(1, &expression))
    }

    /// Loads metadata of the packet.
    pub fn meta(self, key: Meta, to: Register) -> Self {
        self.push("meta", Attributes::default().be32(1, to.0).be32(2, key as u32))
    }

    /// Sets these bits of the packet mark, and keeps the others.
    pub fn add_mark(self, bits: u32) -> Self {
        let mark = self.meta(Meta::Mark, R0).bitwise(R0, (!bits).to_ne_bytes(), bits.to_ne_bytes());
        mark.push("meta", Attributes::default().be32(2, Meta::Mark as u32).be32(3, R0.0))
    }

    /// Matches if the packet mark has these bits. `iptables` can read this match.
    pub fn has_mark(self, bits: u32) -> Self {
        self.meta(Meta::Mark, R0).bitwise(R0, bits.to_ne_bytes(), [0; 4]).equals(R0, &bits.to_ne_bytes())
    }

    /// `ct state established,related`.
    pub fn established_or_related(self) -> Self {
        let state = self.push("ct", Attributes::default().be32(1, R0.0).be32(2, 0));
        state.bitwise(R0, 0b110_u32.to_ne_bytes(), [0; 4]).differs(R0, &[0; 4])
    }

    /// Loads bytes of a header.
    pub fn payload(self, header: Header, offset: u32, length: u32, to: Register) -> Self {
        let data = Attributes::default().be32(1, to.0).be32(2, header as u32).be32(3, offset).be32(4, length);
        self.push("payload", data)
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
    pub fn bitwise<const N: usize>(self, register: Register, mask: [u8; N], xor: [u8; N]) -> Self {
        let value = |bytes: [u8; N]| Attributes::default().bytes(1, &bytes);
        let data = Attributes::default().be32(1, register.0).be32(2, register.0).be32(3, N as u32);
        self.push("bitwise", data.nested(4, &value(mask)).nested(5, &value(xor)))
    }

    /// Matches if the set contains the key that starts at `from`.
    pub fn lookup(self, set: &str, id: u32, from: Register) -> Self {
        self.push("lookup", Attributes::default().text(1, set).be32(2, from.0).be32(4, id))
    }

    /// Matches if the set does not contain the key.
    pub fn lookup_absent(self, set: &str, id: u32, from: Register) -> Self {
        let data = Attributes::default().text(1, set).be32(2, from.0).be32(4, id);
        self.push("lookup", data.be32(5, 1))
    }

    /// Runs the chain that a map has for the key, if any.
    pub fn jump_by_map(self, map: &str, from: Register) -> Self {
        self.push("lookup", Attributes::default().text(1, map).be32(2, from.0).be32(3, 0))
    }

    /// Adds the key to an expiring set. One that is there keeps its time.
    pub fn add_to_set(self, set: &str, from: Register) -> Self {
        self.push("dynset", Attributes::default().text(1, set).be32(3, 0).be32(4, from.0))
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

    /// Delivers an IPv4 packet to the socket at this address and port.
    pub fn tproxy(self, address: Register, port: Register) -> Self {
        self.push("tproxy", Attributes::default().be32(1, 2).be32(2, address.0).be32(3, port.0))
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
    Attributes::default().nested(2, &Attributes::default().bytes(1, &(-3_i32).to_be_bytes()).text(2, chain))
}
