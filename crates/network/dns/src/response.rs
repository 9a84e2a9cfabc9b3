//! Writes DNS responses directly in wire form, from the table and without intermediate structures.
//!
//! A response repeats the question. Names in the cluster's domain are compressed by pointers into
//! the question; names in SRV and PTR data are written in full, as resolvers expect. Records that
//! do not fit are left out and the response is marked as truncated (TC), so that the client retries
//! over TCP.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use xebec_service_routes::dns::{
    AddressFamily, Addresses, DnsTable, Name, Records, SCHEMA_VERSION, ServiceRecords, SrvTarget,
};

use crate::query::{CLASS_IN, HEADER_BYTES, Query, QueryRejection, Rcode, bits};

/// The TTL of records. It is long enough to reduce queries and short enough to follow changes.
pub(crate) const TTL_SECONDS: u32 = 5;
/// The TTL of the version record, which never changes.
const VERSION_TTL_SECONDS: u32 = 28_800;
/// The largest UDP response that is not fragmented on any path (DNS flag day 2020).
pub(crate) const MAX_UDP_BYTES: usize = 1232;
const OPT_BYTES: usize = 11;

const A: u16 = 1;
const NS: u16 = 2;
const CNAME: u16 = 5;
const SOA: u16 = 6;
const PTR: u16 = 12;
const TXT: u16 = 16;
const AAAA: u16 = 28;
const SRV: u16 = 33;

/// A pointer to the question's name (RFC 1035, 4.1.4).
const QUESTION_POINTER: u16 = 0xC000 | HEADER_BYTES as u16;

/// The section of a record, as the position of its counter in the header.
#[derive(Clone, Copy)]
enum Section {
    Answer = 6,
    Authority = 8,
    Additional = 10,
}

/// A response that is being written.
pub(crate) struct ResponseWriter<'b> {
    out: &'b mut Vec<u8>,
    /// The size limit in bytes, without the EDNS record.
    limit: usize,
    edns: bool,
    /// The client wants the records of DNSSEC. The response says so too (RFC 3225, 3).
    dnssec_ok: bool,
}

impl<'b> ResponseWriter<'b> {
    /// Starts the response to a query, of at most `limit` bytes.
    pub(crate) fn start(out: &'b mut Vec<u8>, query: &Query<'_>, limit: usize) -> Self {
        let dnssec_ok = query.edns.is_some_and(|edns| edns.dnssec_ok);
        Self {
            dnssec_ok,
            ..Self::new(out, query.id, query.flags, query.question, query.edns.is_some(), limit)
        }
    }

    /// Writes the whole response to an invalid or unsupported message.
    pub(crate) fn write_rejection(out: &'b mut Vec<u8>, rejection: QueryRejection<'_>) {
        let QueryRejection::Respond { id, flags, question, rcode, edns } = rejection else { return };
        Self::new(out, id, flags, question, edns, MAX_UDP_BYTES).finish(rcode);
    }

    fn new(out: &'b mut Vec<u8>, id: u16, flags: u16, question: &[u8], edns: bool, limit: usize) -> Self {
        let echoed_flags = bits::OPCODE | bits::RECURSION_DESIRED | bits::CHECKING_DISABLED;
        let flags = bits::RESPONSE | bits::RECURSION_AVAILABLE | (flags & echoed_flags);
        out.clear();
        for number in [id, flags, u16::from(!question.is_empty()), 0, 0, 0] {
            out.extend_from_slice(&number.to_be_bytes());
        }
        out.extend_from_slice(question);
        let limit = limit.saturating_sub(if edns { OPT_BYTES } else { 0 });
        Self { out, limit, edns, dnssec_ok: false }
    }

    /// Completes the response.
    pub(crate) fn finish(mut self, rcode: Rcode) {
        let code = rcode as u16;
        self.out[3] = (self.out[3] & 0xF0) | (code & 0xF) as u8;
        if self.edns {
            let flags = if self.dnssec_ok { bits::DNSSEC_OK } else { 0 };
            let extended = (u32::from(code >> 4) << 24) | u32::from(flags);
            self.out.push(0);
            self.write_u16s(&[41, MAX_UDP_BYTES as u16]);
            self.out.extend_from_slice(&extended.to_be_bytes());
            self.write_u16s(&[0]);
            self.increment_count(Section::Additional);
        }
    }

    /// Marks the response as authoritative.
    pub(crate) fn set_authoritative(&mut self) {
        self.set_flags(bits::AUTHORITATIVE);
    }

    /// Marks the response as validated, for a client that has shown that it knows the flag (RFC 6840, 5.8).
    pub(crate) fn set_authentic(&mut self, query: &Query<'_>) {
        if self.dnssec_ok || query.flags & bits::AUTHENTIC_DATA != 0 {
            self.set_flags(bits::AUTHENTIC_DATA);
        }
    }

    /// Marks the response as truncated, so that the client retries over TCP.
    pub(crate) fn set_truncated(&mut self) {
        self.set_flags(bits::TRUNCATED);
    }

    /// Copies all records of another message, whose header has their counts. Returns `false` and
    /// copies nothing if they do not fit.
    pub(crate) fn copy_records(&mut self, records: &[u8], from: &[u8]) -> bool {
        let Some(counts) = from.get(6..HEADER_BYTES) else { return false };
        if self.out.len() + records.len() > self.limit {
            return false;
        }
        self.out.extend_from_slice(records);
        self.out[6..HEADER_BYTES].copy_from_slice(counts);
        true
    }

    /// Subtracts the age of a cached response from the TTLs at these positions.
    pub(crate) fn reduce_ttls(&mut self, ttls: &[usize], seconds: u32) {
        for position in ttls {
            if let Some(ttl) = self.out.get_mut(*position..*position + 4) {
                let remaining = u32::from_be_bytes([ttl[0], ttl[1], ttl[2], ttl[3]]).saturating_sub(seconds);
                ttl.copy_from_slice(&remaining.to_be_bytes());
            }
        }
    }

    fn set_flags(&mut self, bits: u16) {
        let [high, low] = bits.to_be_bytes();
        self.out[2] |= high;
        self.out[3] |= low;
    }

    /// Adds the records of a lookup.
    pub(crate) fn add_records(&mut self, records: &Records<'_>, query: &Query<'_>, table: &DnsTable) {
        match records {
            Records::Addresses(addresses, family) => self.add_addresses(addresses, *family, query.id),
            Records::Address(address) => {
                self.add_address(Section::Answer, OwnerName::Question, *address);
            }
            Records::Srv { service, targets, service_at } => {
                self.add_srv(service, targets, *service_at, query)
            }
            Records::Names(names) => {
                for name in names {
                    self.add_name(OwnerName::Question, PTR, name);
                }
            }
            Records::Version => {
                let mut data = vec![SCHEMA_VERSION.len() as u8];
                data.extend_from_slice(SCHEMA_VERSION.as_bytes());
                self.add_record(Section::Answer, OwnerName::Question, TXT, VERSION_TTL_SECONDS, &[&data]);
            }
            Records::Soa(zone) => self.add_soa(Section::Answer, zone, query, table),
            Records::Ns => self.add_name(OwnerName::Question, NS, table.server()),
        }
    }

    /// Adds the addresses of an alias in the cluster.
    pub(crate) fn add_alias_addresses(&mut self, owner: &Name, records: &Records<'_>) {
        match records {
            Records::Addresses(addresses, family) => {
                for address in filter_family(addresses, *family) {
                    if !self.add_address(Section::Answer, OwnerName::Name(owner.wire()), address) {
                        return;
                    }
                }
            }
            Records::Address(address) => {
                self.add_address(Section::Answer, OwnerName::Name(owner.wire()), *address);
            }
            _ => {}
        }
    }

    /// Adds a chain of CNAME records.
    pub(crate) fn add_aliases(&mut self, names: &[Name]) {
        let mut owner = OwnerName::Question;
        for name in names {
            self.add_name(owner, CNAME, name);
            owner = OwnerName::Name(name.wire());
        }
    }

    /// Adds the SOA record, which tells how long to cache a negative response (RFC 2308).
    pub(crate) fn add_negative(&mut self, zone: &Name, query: &Query<'_>, table: &DnsTable) {
        self.add_soa(Section::Authority, zone, query, table);
    }

    /// Rotates the addresses by `offset`, so that clients use different ones first.
    fn add_addresses(&mut self, addresses: &Addresses, family: AddressFamily, offset: u16) {
        let v4 = &addresses.v4;
        let v6 = &addresses.v6;
        if family != AddressFamily::V6 {
            for index in 0..v4.len() {
                let address = v4[(index + usize::from(offset)) % v4.len()];
                if !self.add_a(Section::Answer, OwnerName::Question, address) {
                    return;
                }
            }
        }
        if family != AddressFamily::V4 {
            for index in 0..v6.len() {
                let address = v6[(index + usize::from(offset)) % v6.len()];
                if !self.add_aaaa(Section::Answer, OwnerName::Question, address) {
                    return;
                }
            }
        }
    }

    fn add_srv(
        &mut self,
        service: &ServiceRecords,
        targets: &[SrvTarget],
        service_at: usize,
        query: &Query<'_>,
    ) {
        let parent = query.name().get(service_at..).unwrap_or_default();
        for target in targets {
            let Some((label, _)) = service.target(*target) else { continue };
            let mut data = [0, 0, 0, 10, 0, 0];
            data[4..].copy_from_slice(&target.port.to_be_bytes());
            let (length, label) = label_parts(label);
            let data: [&[u8]; 4] = [&data, length.as_slice(), label, parent];
            if !self.add_record(Section::Answer, OwnerName::Question, SRV, TTL_SECONDS, &data) {
                return;
            }
        }
        for of_host in targets.chunk_by(|one, next| one.host == next.host) {
            let Some((label, addresses)) = service.target(of_host[0]) else { continue };
            let owner = OwnerName::QuestionSuffix { label, position: HEADER_BYTES + service_at };
            for address in addresses.v4.iter() {
                // Missing additional records do not count as truncation.
                if !self.fits(&owner, 4) {
                    return;
                }
                self.add_a(Section::Additional, owner, *address);
            }
        }
    }

    fn add_soa(&mut self, section: Section, zone: &Name, query: &Query<'_>, table: &DnsTable) {
        // An alias may lead into another zone than the question's.
        let owner = match query.name().strip_suffix(zone.wire()) {
            Some(before) => OwnerName::QuestionSuffix { label: None, position: HEADER_BYTES + before.len() },
            None => OwnerName::Name(zone.wire()),
        };
        let values = [table.serial(), REFRESH_SECONDS, RETRY_SECONDS, EXPIRE_SECONDS, TTL_SECONDS];
        let numbers = values.map(u32::to_be_bytes);
        let data: [&[u8]; 4] =
            [table.server().wire(), HOSTMASTER, table.server().wire(), numbers.as_flattened()];
        self.add_record(section, owner, SOA, TTL_SECONDS, &data);
    }

    fn add_name(&mut self, owner: OwnerName<'_>, kind: u16, name: &Name) {
        self.add_record(Section::Answer, owner, kind, TTL_SECONDS, &[name.wire()]);
    }

    fn add_address(&mut self, section: Section, owner: OwnerName<'_>, address: IpAddr) -> bool {
        match address {
            IpAddr::V4(address) => self.add_a(section, owner, address),
            IpAddr::V6(address) => self.add_aaaa(section, owner, address),
        }
    }

    fn add_a(&mut self, section: Section, owner: OwnerName<'_>, address: Ipv4Addr) -> bool {
        self.add_record(section, owner, A, TTL_SECONDS, &[&address.octets()])
    }

    fn add_aaaa(&mut self, section: Section, owner: OwnerName<'_>, address: Ipv6Addr) -> bool {
        self.add_record(section, owner, AAAA, TTL_SECONDS, &[&address.octets()])
    }

    fn fits(&self, owner: &OwnerName<'_>, data_bytes: usize) -> bool {
        self.out.len() + owner.bytes() + 10 + data_bytes <= self.limit
    }

    /// Writes a record. Returns whether it fits.
    fn add_record(
        &mut self,
        section: Section,
        owner: OwnerName<'_>,
        kind: u16,
        ttl_seconds: u32,
        data: &[&[u8]],
    ) -> bool {
        let bytes = data.iter().map(|part| part.len()).sum::<usize>();
        if !self.fits(&owner, bytes) {
            self.set_flags(bits::TRUNCATED);
            return false;
        }
        owner.write(self.out);
        self.write_u16s(&[kind, CLASS_IN]);
        self.out.extend_from_slice(&ttl_seconds.to_be_bytes());
        // Names and addresses are far below 64 KiB.
        self.write_u16s(&[bytes as u16]);
        data.iter().for_each(|part| self.out.extend_from_slice(part));
        self.increment_count(section);
        true
    }

    fn write_u16s(&mut self, numbers: &[u16]) {
        for number in numbers {
            self.out.extend_from_slice(&number.to_be_bytes());
        }
    }

    fn increment_count(&mut self, section: Section) {
        let position = section as usize;
        let count = u16::from_be_bytes([self.out[position], self.out[position + 1]]).wrapping_add(1);
        self.out[position..position + 2].copy_from_slice(&count.to_be_bytes());
    }
}

/// SOA timers for secondary servers, of which there are none.
const REFRESH_SECONDS: u32 = 7200;
const RETRY_SECONDS: u32 = 1800;
const EXPIRE_SECONDS: u32 = 86_400;
/// The label in front of the server's name that forms the mail address in SOA records.
const HOSTMASTER: &[u8] = b"\x0ahostmaster";

/// The owner name of a record.
#[derive(Clone, Copy)]
enum OwnerName<'a> {
    /// The question's name.
    Question,
    /// A suffix of the question that starts at this position in the message, optionally with a
    /// label in front.
    QuestionSuffix { label: Option<&'a [u8]>, position: usize },
    /// Any other name.
    Name(&'a [u8]),
}

impl OwnerName<'_> {
    fn bytes(&self) -> usize {
        match self {
            Self::Question => 2,
            Self::QuestionSuffix { label, .. } => 2 + label.map_or(0, |label| 1 + label.len()),
            Self::Name(name) => name.len(),
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Question => out.extend_from_slice(&QUESTION_POINTER.to_be_bytes()),
            Self::QuestionSuffix { label, position } => {
                let (length, label) = label_parts(*label);
                out.extend_from_slice(length.as_slice());
                out.extend_from_slice(label);
                // A question ends before byte 300.
                out.extend_from_slice(&(0xC000 | *position as u16).to_be_bytes());
            }
            Self::Name(name) => out.extend_from_slice(name),
        }
    }
}

/// A label's length and text, or nothing.
fn label_parts(label: Option<&[u8]>) -> (Option<u8>, &[u8]) {
    match label {
        Some(label) => (Some(label.len() as u8), label),
        None => (None, &[]),
    }
}

fn filter_family(addresses: &Addresses, family: AddressFamily) -> impl Iterator<Item = IpAddr> + '_ {
    let v4 = if family == AddressFamily::V6 { &[] } else { &addresses.v4[..] };
    let v6 = if family == AddressFamily::V4 { &[] } else { &addresses.v6[..] };
    v4.iter().copied().map(IpAddr::V4).chain(v6.iter().copied().map(IpAddr::V6))
}
