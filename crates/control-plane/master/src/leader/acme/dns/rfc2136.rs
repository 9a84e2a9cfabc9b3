//! Dynamic updates of a zone (RFC 2136) over TCP. A shared key signs each request and each answer (RFC 8945).

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use hickory_proto::ProtoError;
use hickory_proto::op::{Message, Query, ResponseCode, update_message};
use hickory_proto::rr::rdata::TXT;
use hickory_proto::rr::rdata::tsig::TsigAlgorithm;
use hickory_proto::rr::{Name, RData, Record, RecordType, TSigner};
use http::uri::Authority;
use jiff::Timestamp;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::{ChallengeRecord, RecordChange, TTL_SECONDS};
use crate::leader::acme::settings::SettingsError;

const DNS_PORT: u16 = 53;
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_CLOCK_SKEW_SECONDS: u16 = 300;
const MAX_ALIASES: usize = 4;

#[derive(Debug, thiserror::Error)]
pub(in crate::leader::acme) enum UpdateError {
    #[error("the leader cannot reach the DNS server by TCP: {0}: check rfc2136-server")]
    Unreachable(#[from] io::Error),
    #[error(
        "the DNS server answers {0:?}: check rfc2136-key, that it may update TXT records of this zone, and both clocks"
    )]
    Refused(ResponseCode),
    #[error("the DNS server has no zone with {0}: set rfc2136-server to that zone's primary")]
    NoZone(String),
    #[error("a DNS message is malformed or has a wrong signature: {0}")]
    Message(#[from] ProtoError),
}

pub(super) struct UpdateServer {
    /// `HOST:PORT`.
    address: String,
    signer: TSigner,
}

/// Where a record belongs.
struct RecordOwner {
    name: Name,
    zone: Name,
}

impl UpdateServer {
    pub(super) fn new(server: &str, key: &str) -> Result<Self, SettingsError> {
        const KEY_FORM: &str = "ALGORITHM:NAME:BASE64, with hmac-sha256, hmac-sha384 or hmac-sha512";
        Ok(Self {
            address: parse_address(server)
                .ok_or(SettingsError::Invalid("rfc2136-server", "HOST or HOST:PORT"))?,
            signer: parse_key(key).ok_or(SettingsError::Invalid("rfc2136-key", KEY_FORM))?,
        })
    }

    pub(super) async fn change(
        &self,
        change: RecordChange,
        record: &ChallengeRecord,
    ) -> Result<(), UpdateError> {
        let RecordOwner { name, zone } = self.find_owner(&record.name).await?;
        let text = RData::TXT(TXT::try_from(record.text.clone()).expect("a digest fits into a TXT record"));
        let records = Record::from_rdata(name, TTL_SECONDS, text).into();
        let must_exist = false;
        let uses_edns = false;
        let update = match change {
            RecordChange::Add => update_message::append(records, zone, must_exist, uses_edns),
            RecordChange::Remove => update_message::delete_by_rdata(records, zone, uses_edns),
        };
        self.exchange(update).await.map(drop)
    }

    /// Follows aliases, as the CA will. People lead the challenges of a static zone into a dynamic one that way.
    async fn find_owner(&self, name: &str) -> Result<RecordOwner, UpdateError> {
        let mut name = Name::from_ascii(format!("{name}."))?;
        for _ in 0..=MAX_ALIASES {
            let mut query = Message::query();
            query.add_query(Query::query(name.clone(), RecordType::SOA));
            let answer = self.exchange(query).await?;
            let own_record = answer.answers.iter().find(|record| record.name == name);
            if let Some(RData::CNAME(target)) = own_record.map(|record| &record.data) {
                name = target.0.clone();
                continue;
            }
            // A negative answer has the zone's SOA record too.
            let mut records = answer.answers.iter().chain(&answer.authorities);
            match records.find(|record| record.record_type() == RecordType::SOA && record.name.zone_of(&name))
            {
                Some(soa) => return Ok(RecordOwner { name, zone: soa.name.clone() }),
                None => break,
            }
        }
        Err(UpdateError::NoZone(name.to_ascii()))
    }

    /// Signs queries too, since a server with views chooses one by the key.
    async fn exchange(&self, mut request: Message) -> Result<Message, UpdateError> {
        let now = Timestamp::now().as_second().unsigned_abs();
        let verifier = request.finalize(&self.signer, now)?;
        let bytes =
            timeout(EXCHANGE_TIMEOUT, self.send(&request.to_vec()?)).await.map_err(io::Error::from)??;
        let answer = Message::from_vec(&bytes).map_err(ProtoError::from)?;
        // A server that does not know the key cannot sign its refusal.
        if !matches!(answer.response_code, ResponseCode::NoError | ResponseCode::NXDomain) {
            return Err(UpdateError::Refused(answer.response_code));
        }
        verifier.expect("TSIG has a verifier").verify(&bytes)?;
        Ok(answer)
    }

    async fn send(&self, request: &[u8]) -> io::Result<Vec<u8>> {
        let length = u16::try_from(request.len()).map_err(io::Error::other)?;
        let mut stream = TcpStream::connect(&self.address).await?;
        stream.write_all(&[&length.to_be_bytes(), request].concat()).await?;
        let mut answer = vec![0; usize::from(stream.read_u16().await?)];
        stream.read_exact(&mut answer).await?;
        Ok(answer)
    }
}

fn parse_address(text: &str) -> Option<String> {
    if let Ok(address) = text.parse::<IpAddr>() {
        return Some(SocketAddr::new(address, DNS_PORT).to_string());
    }
    let authority: Authority = text.parse().ok()?;
    let port = if authority.host() == text { DNS_PORT } else { authority.port_u16()? };
    Some(format!("{}:{port}", authority.host()))
}

/// Reads the form that `nsupdate -y` takes and `keymgr -t` prints.
fn parse_key(text: &str) -> Option<TSigner> {
    let (algorithm, rest) = text.split_once(':')?;
    let (name, secret) = rest.split_once(':')?;
    let algorithm = TsigAlgorithm::from_name(Name::from_ascii(algorithm.to_ascii_lowercase()).ok()?);
    let secret = BASE64_STANDARD.decode(secret).ok()?;
    TSigner::new(secret, algorithm, Name::from_ascii(name).ok()?, MAX_CLOCK_SKEW_SECONDS).ok()
}
