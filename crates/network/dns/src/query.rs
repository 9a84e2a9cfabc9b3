//! Parses DNS queries in place: the header, one question and the EDNS options. Input is untrusted:
//! truncated messages, compressed question names and multiple questions are refused.

use xebec_service_routes::dns::MAX_NAME_BYTES;

/// The length of a header.
pub(crate) const HEADER_BYTES: usize = 12;
/// The response limit for clients without EDNS (RFC 1035, 4.2.1).
pub(crate) const PLAIN_UDP_BYTES: usize = 512;
/// The maximum number of records that are searched for EDNS options.
const MAX_RECORDS: u16 = 8;

pub(crate) const CLASS_IN: u16 = 1;
const CLASS_ANY: u16 = 255;
const TYPE_OPT: u16 = 41;
const TYPE_IXFR: u16 = 251;
const TYPE_AXFR: u16 = 252;

/// Flag bits of the header.
pub(crate) mod bits {
    pub(crate) const RESPONSE: u16 = 0x8000;
    pub(crate) const OPCODE: u16 = 0x7800;
    pub(crate) const AUTHORITATIVE: u16 = 0x0400;
    pub(crate) const TRUNCATED: u16 = 0x0200;
    pub(crate) const RECURSION_DESIRED: u16 = 0x0100;
    pub(crate) const RECURSION_AVAILABLE: u16 = 0x0080;
    pub(crate) const AUTHENTIC_DATA: u16 = 0x0020;
    pub(crate) const CHECKING_DISABLED: u16 = 0x0010;
    /// A flag of the EDNS record.
    pub(crate) const DNSSEC_OK: u16 = 0x8000;
}

/// Response codes (IANA, DNS RCODEs). Codes from 16 on need EDNS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rcode {
    NoError = 0,
    FormErr = 1,
    ServFail = 2,
    NxDomain = 3,
    NotImp = 4,
    Refused = 5,
    BadVers = 16,
}

/// The EDNS options of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edns {
    pub(crate) udp_bytes: usize,
    pub(crate) dnssec_ok: bool,
}

/// A valid query.
#[derive(Clone, Debug)]
pub(crate) struct Query<'a> {
    pub(crate) id: u16,
    pub(crate) flags: u16,
    /// The question as sent, in its original case.
    pub(crate) question: &'a [u8],
    name: [u8; MAX_NAME_BYTES],
    name_bytes: usize,
    pub(crate) kind: u16,
    pub(crate) edns: Option<Edns>,
}

/// An invalid or unsupported message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum QueryRejection<'a> {
    /// No response: the message is too short for a header, or is itself a response.
    NoResponse,
    /// Respond with this code, and with the question if it was readable.
    Respond { id: u16, flags: u16, question: &'a [u8], rcode: Rcode, edns: bool },
}

impl<'a> Query<'a> {
    /// Parses a message.
    ///
    /// # Errors
    /// How to respond to an invalid or unsupported message.
    pub(crate) fn read(message: &'a [u8]) -> Result<Self, QueryRejection<'a>> {
        let mut reader = MessageReader { message, offset: 0 };
        let header = reader.header().ok_or(QueryRejection::NoResponse)?;
        let [id, flags, questions, answers, authorities, additionals] = header;
        if flags & bits::RESPONSE != 0 {
            return Err(QueryRejection::NoResponse);
        }
        let refuse =
            |question, rcode, edns| Err(QueryRejection::Respond { id, flags, question, rcode, edns });
        if flags & bits::OPCODE != 0 {
            return refuse(&[], Rcode::NotImp, false);
        }
        let mut name = [0; MAX_NAME_BYTES];
        let parsed = (questions == 1).then(|| reader.question(&mut name)).flatten();
        let Some((question, name_bytes, kind, class)) = parsed else {
            return refuse(&[], Rcode::FormErr, false);
        };
        let records = answers.saturating_add(authorities).saturating_add(additionals);
        let Some(options) = reader.edns(records) else {
            return refuse(question, Rcode::FormErr, false);
        };
        let edns = options.map(|(edns, _)| edns);
        if options.is_some_and(|(_, version)| version > 0) {
            return refuse(question, Rcode::BadVers, true);
        }
        if !matches!(class, CLASS_IN | CLASS_ANY) || matches!(kind, TYPE_AXFR | TYPE_IXFR) {
            return refuse(question, Rcode::Refused, edns.is_some());
        }
        Ok(Self { id, flags, question, name, name_bytes, kind, edns })
    }

    /// The queried name, fully qualified, in wire form and in lower case.
    pub(crate) fn name(&self) -> &[u8] {
        &self.name[..self.name_bytes]
    }

    /// The largest UDP response that the client accepts.
    pub(crate) fn udp_limit(&self, max_bytes: usize) -> usize {
        self.edns.map_or(PLAIN_UDP_BYTES, |edns| edns.udp_bytes.clamp(PLAIN_UDP_BYTES, max_bytes))
    }
}

/// A position in a message.
pub(crate) struct MessageReader<'a> {
    pub(crate) message: &'a [u8],
    pub(crate) offset: usize,
}

impl<'a> MessageReader<'a> {
    pub(crate) fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let end = self.offset.checked_add(count)?;
        let taken = self.message.get(self.offset..end)?;
        self.offset = end;
        Some(taken)
    }

    pub(crate) fn read_u16(&mut self) -> Option<u16> {
        let bytes = self.take(2)?;
        Some(u16::from_be_bytes([bytes[0], bytes[1]]))
    }

    fn header(&mut self) -> Option<[u16; 6]> {
        let mut header = [0; 6];
        for number in &mut header {
            *number = self.read_u16()?;
        }
        Some(header)
    }

    /// Reads the question: its bytes, the length of its name, its type and its class. Refuses a
    /// compressed name, as there is nothing before it to point to.
    fn question(&mut self, name: &mut [u8; MAX_NAME_BYTES]) -> Option<(&'a [u8], usize, u16, u16)> {
        let start = self.offset;
        loop {
            let length = usize::from(*self.take(1)?.first()?);
            if length > 63 {
                return None;
            }
            self.take(length)?;
            if self.offset - start > MAX_NAME_BYTES {
                return None;
            }
            if length == 0 {
                break;
            }
        }
        let wire = self.message.get(start..self.offset)?;
        name[..wire.len()].copy_from_slice(wire);
        // Length bytes are below 64 and therefore not letters: they stay unchanged.
        name[..wire.len()].make_ascii_lowercase();
        let kind = self.read_u16()?;
        let class = self.read_u16()?;
        Some((self.message.get(start..self.offset)?, wire.len(), kind, class))
    }

    /// Skips a name, compressed or not.
    pub(crate) fn skip_name(&mut self) -> Option<()> {
        loop {
            match usize::from(*self.take(1)?.first()?) {
                0 => return Some(()),
                length @ 1..=63 => drop(self.take(length)?),
                192.. => return self.take(1).map(drop),
                _ => return None,
            }
        }
    }

    /// Finds the EDNS options and their version. Returns `None` if a record is truncated, there are
    /// too many, or the options occur twice.
    fn edns(&mut self, records: u16) -> Option<Option<(Edns, u8)>> {
        if records > MAX_RECORDS {
            return None;
        }
        let mut options = None;
        for _ in 0..records {
            let start = self.offset;
            self.skip_name()?;
            let is_root = self.offset == start + 1;
            let kind = self.read_u16()?;
            let class = self.read_u16()?;
            let extended = self.read_u16()?;
            let flags = self.read_u16()?;
            let length = self.read_u16()?;
            self.take(usize::from(length))?;
            if kind == TYPE_OPT {
                if options.is_some() || !is_root {
                    return None;
                }
                let dnssec_ok = flags & bits::DNSSEC_OK != 0;
                let [_, version] = extended.to_be_bytes();
                options = Some((Edns { udp_bytes: usize::from(class), dnssec_ok }, version));
            }
        }
        Some(options)
    }
}
