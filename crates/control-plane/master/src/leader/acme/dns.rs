//! Proves names by DNS-01: a TXT record in the name's zone has the answer to the CA's challenge.
//!
//! The leader waits a set time for a record to spread, and does not look it up. Where hosts are private, its own
//! resolver rarely sees what the CA sees.

mod cloudflare;
mod rfc2136;

use std::collections::BTreeSet;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout_at};
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::acme::DnsDomains;

use self::cloudflare::{CloudflareApi, CloudflareError};
use self::rfc2136::{UpdateError, UpdateServer};
use super::secret_text;
use super::settings::SettingsError;

/// The keys of the Secret with the settings.
pub(super) const KEYS: [&str; 5] =
    ["dns-domains", "dns-wait-seconds", "rfc2136-server", "rfc2136-key", "cloudflare-token"];
const DEFAULT_WAIT_SECONDS: u64 = 30;
const MAX_WAIT_SECONDS: u64 = 900;
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);
/// The least that Cloudflare allows.
const TTL_SECONDS: u32 = 60;

/// A TXT record. A wildcard and its domain have one each, with the same name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct ChallengeRecord {
    name: String,
    text: String,
}

impl ChallengeRecord {
    pub(super) fn new(host: &str, text: String) -> Self {
        Self { name: format!("_acme-challenge.{}", host.trim_start_matches("*.")), text }
    }
}

/// Both can be repeated, and leave the other records of the name alone.
#[derive(Clone, Copy, Debug)]
pub(super) enum RecordChange {
    Add,
    Remove,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum DnsError {
    #[error(transparent)]
    Rfc2136(#[from] UpdateError),
    #[error(transparent)]
    Cloudflare(#[from] CloudflareError),
}

enum DnsProvider {
    Rfc2136(UpdateServer),
    Cloudflare(CloudflareApi),
}

pub(super) struct DnsSolver {
    pub(super) domains: DnsDomains,
    /// How long a record takes to reach all servers of its zone.
    pub(super) wait: Duration,
    provider: DnsProvider,
}

impl DnsSolver {
    /// `None` if the Secret has none of the [`KEYS`].
    pub(super) fn from_secret(secret: &Object) -> Result<Option<Self>, SettingsError> {
        use SettingsError::Invalid;
        let values = KEYS.map(|key| secret_text(secret, key));
        if values.iter().all(String::is_empty) {
            return Ok(None);
        }
        let [domains, wait, server, key, token] = values;
        let has_server = !server.is_empty() || !key.is_empty();
        let provider = match (has_server, token.as_str()) {
            (true, "") => DnsProvider::Rfc2136(UpdateServer::new(&server, &key)?),
            (true, _) => return Err(Invalid("cloudflare-token", "left out with rfc2136-server")),
            (false, "") => {
                return Err(Invalid("rfc2136-server or cloudflare-token", "set to prove names by DNS"));
            }
            (false, _) => DnsProvider::Cloudflare(CloudflareApi::new(token)?),
        };
        let wait_seconds = match wait.parse() {
            Ok(seconds @ ..=MAX_WAIT_SECONDS) => seconds,
            _ if wait.is_empty() => DEFAULT_WAIT_SECONDS,
            _ => return Err(Invalid("dns-wait-seconds", "a number from 0 to 900")),
        };
        let domains = parse_domains(&domains)
            .ok_or(Invalid("dns-domains", "a list such as example.com,lan.example.org"))?;
        Ok(Some(Self { domains, wait: Duration::from_secs(wait_seconds), provider }))
    }

    pub(super) async fn change(
        &self,
        change: RecordChange,
        record: &ChallengeRecord,
    ) -> Result<(), DnsError> {
        tracing::debug!(?change, name = record.name, "changing the DNS record of a challenge");
        match &self.provider {
            DnsProvider::Rfc2136(server) => Ok(server.change(change, record).await?),
            DnsProvider::Cloudflare(api) => Ok(api.change(change, record).await?),
        }
    }

    /// Tries once. A record that stays proves nothing to anybody else.
    pub(super) async fn remove(&self, records: BTreeSet<ChallengeRecord>) {
        let deadline = Instant::now() + REMOVAL_TIMEOUT;
        for record in records {
            let outcome = timeout_at(deadline, self.change(RecordChange::Remove, &record)).await;
            if !matches!(outcome, Ok(Ok(()))) {
                tracing::warn!(
                    name = record.name,
                    ?outcome,
                    "the TXT record of a challenge may be left in DNS"
                );
            }
        }
    }
}

fn parse_domains(list: &str) -> Option<DnsDomains> {
    let list = list.to_ascii_lowercase().replace(',', " ");
    let domains = Vec::from_iter(list.split_whitespace().map(|it| it.trim_end_matches('.').to_owned()));
    let are_names = domains.iter().all(|it| rustls::pki_types::DnsName::try_from(it.as_str()).is_ok());
    (are_names && !domains.is_empty()).then_some(DnsDomains(domains))
}
