//! What a leader must know of its predecessor's orders, and the waits that keep the cluster within a CA's rate
//! limits. Times are seconds since 1970.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use instant_acme::AccountCredentials;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::backoff::Backoff;
use xebec_ingress_routes::acme::WantedCertificate;
use xebec_json::Value;
use xebec_shares::{SharedLimit, TenantShare};

use super::dns::ChallengeRecord;
use super::fingerprint;
use super::settings::AcmeSettings;

/// The wait triples with each failure, which gives four attempts in the first hour. Let's Encrypt allows five.
const BACKOFF: Backoff = Backoff::new(Duration::from_mins(2), Duration::from_hours(6)).with_factor(3);
const MAX_DEMANDED_WAIT: i64 = 7 * 86_400;
/// A namespace may make so many attempts at once, and then one in each interval.
const BURST: i64 = 20;
const INTERVAL: i64 = 300;
/// With these, the ledger fits into a Secret.
const MAX_ENTRIES: usize = 500;
const MAX_HELD_HOSTS: usize = 8192;
const MAX_MESSAGE_BYTES: usize = 512;
/// An order that the CA has not completed in so many attempts is stuck.
const MAX_ATTEMPTS_OF_ORDER: u32 = 3;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct OrderLedger {
    /// The credentials, as `instant_acme` writes them.
    pub(super) account: Option<Value>,
    /// The records that an attempt may have added, and that nobody has removed yet.
    pub(super) dns_records: BTreeSet<ChallengeRecord>,
    account_fingerprint: String,
    settings_version: String,
    /// The certificates that are due and were attempted, by `NAMESPACE/SECRET`.
    entries: BTreeMap<String, LedgerEntry>,
    /// Until when each namespace has used up its attempts.
    used_until: BTreeMap<String, i64>,
    /// The fingerprints of each namespace and host that has got a certificate and still wants one.
    held_hosts: BTreeSet<String>,
    /// How many of them each namespace has. [`Self::retain`] counts them.
    #[serde(skip)]
    held_counts: BTreeMap<String, usize>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LedgerEntry {
    pub(super) order: Option<PlacedOrder>,
    pub(super) failures: u32,
    hosts_fingerprint: String,
    message: String,
    retry_at: i64,
    /// What the CA has said in `Retry-After`.
    demanded_until: i64,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct PlacedOrder {
    pub(super) url: String,
    pub(super) key_pem: String,
    #[serde(default)]
    pub(super) failed_attempts: u32,
}

impl LedgerEntry {
    /// Counts an attempt in which the CA did not complete the order. Removes and returns an order that is stuck.
    pub(super) fn count_failure_of_order(&mut self) -> Option<PlacedOrder> {
        self.order.as_mut()?.failed_attempts += 1;
        self.order.take_if(|order| order.failed_attempts >= MAX_ATTEMPTS_OF_ORDER)
    }
}

impl OrderLedger {
    pub(super) fn credentials(&self) -> Option<AccountCredentials> {
        xebec_json::from_value(self.account.as_ref()?).ok()
    }

    /// Any change of the settings ends the own waits. Only another account ends those that the CA demands.
    pub(super) fn adopt_settings(&mut self, settings: &AcmeSettings) {
        if self.account_fingerprint != settings.account_fingerprint {
            self.account_fingerprint.clone_from(&settings.account_fingerprint);
            (self.account, self.entries) = Default::default();
        }
        if self.settings_version != settings.version {
            self.settings_version.clone_from(&settings.version);
            self.entries.values_mut().for_each(|entry| entry.retry_at = 0);
        }
    }

    /// Forgets what is no longer due, or has other hosts. A wait outlasts its Ingress, which may be created again.
    pub(super) fn retain(
        &mut self,
        now: i64,
        wanted: &BTreeMap<String, WantedCertificate>,
        is_due: impl Fn(&str) -> bool,
    ) {
        self.entries.retain(|key, entry| match wanted.get(key) {
            Some(certificate) => is_due(key) && hosts_fingerprint(certificate) == entry.hosts_fingerprint,
            None => entry.retry_at.max(entry.demanded_until) > now,
        });
        let mut earlier = std::mem::take(&mut self.held_hosts);
        self.held_counts.clear();
        for certificate in wanted.values() {
            for holding in holdings(certificate).filter(|holding| earlier.remove(holding)) {
                self.held_hosts.insert(holding);
                *self.held_counts.entry(certificate.owner.namespace().to_owned()).or_default() += 1;
            }
        }
        self.used_until.retain(|_, until| *until > now);
    }

    pub(super) fn earliest_attempt(&self, key: &str) -> i64 {
        let of_namespace =
            self.used_until.get(namespace_of(key)).map_or(0, |until| until - (BURST - 1) * INTERVAL);
        self.entries.get(key).map_or(0, |entry| entry.retry_at.max(entry.demanded_until)).max(of_namespace)
    }

    pub(super) fn begin(&mut self, key: &str, certificate: &WantedCertificate, now: i64) {
        let until = self.used_until.entry(namespace_of(key).to_owned()).or_default();
        *until = now.max(*until) + INTERVAL;
        if self.entries.len() >= MAX_ENTRIES && !self.entries.contains_key(key) {
            // The namespace with the most entries makes room.
            let keys = Vec::from_iter(self.entries.keys().cloned());
            let largest =
                keys.chunk_by(|one, next| namespace_of(one) == namespace_of(next)).max_by_key(|it| it.len());
            largest.and_then(|keys| self.entries.remove(keys.last()?));
        }
        self.entry(key).hosts_fingerprint = hosts_fingerprint(certificate);
    }

    pub(super) fn entry(&mut self, key: &str) -> &mut LedgerEntry {
        self.entries.entry(key.to_owned()).or_default()
    }

    pub(super) fn finish(&mut self, key: &str, certificate: &WantedCertificate) {
        self.entries.remove(key);
        self.hold(certificate);
    }

    /// Records that a namespace has got a certificate for these hosts, within its share of the record.
    pub(super) fn hold(&mut self, certificate: &WantedCertificate) {
        let namespace = certificate.owner.namespace();
        let count = self.held_counts.entry(namespace.to_owned()).or_default();
        let record =
            SharedLimit::new("recorded hosts with certificates", MAX_HELD_HOSTS, TenantShare::ThreeQuarters);
        let _others = record.adopt("other namespaces", self.held_hosts.len() - *count);
        let mut own = record.adopt(namespace, *count);
        for holding in holdings(certificate) {
            if !self.held_hosts.contains(&holding) && own.try_resize(*count + 1).is_ok() {
                self.held_hosts.insert(holding);
                *count += 1;
            }
        }
    }

    pub(super) fn is_held(&self, namespace: &str, host: &str) -> bool {
        self.held_hosts.contains(&holding(namespace, host))
    }

    pub(super) fn fail(&mut self, key: &str, message: &str, now: i64, retry_after: Option<String>) {
        let entry = self.entry(key);
        entry.retry_at = now + BACKOFF.wait_after(entry.failures.saturating_add(1)).as_secs().cast_signed();
        let parse = |text: String| {
            text.parse()
                .ok()
                .or_else(|| Some(jiff::fmt::rfc2822::parse(&text).ok()?.timestamp().as_second() - now))
        };
        entry.demanded_until = now + retry_after.and_then(parse).unwrap_or(0).clamp(0, MAX_DEMANDED_WAIT);
        entry.failures += 1;
        entry.message =
            message[..message.floor_char_boundary(MAX_MESSAGE_BYTES)].replace(char::is_control, " ");
    }

    pub(super) fn describe_failure(
        &self,
        key: &str,
        certificate: &WantedCertificate,
        now: i64,
    ) -> Option<String> {
        let entry = self.entries.get(key).filter(|entry| entry.retry_at > 0 || entry.demanded_until > now)?;
        let next = Timestamp::from_second(entry.retry_at.max(entry.demanded_until)).ok()?;
        Some(format!("secret {:?}: {}; the next attempt is after {next}", certificate.secret, entry.message))
    }
}

fn namespace_of(key: &str) -> &str {
    key.split_once('/').map_or(key, |(namespace, _)| namespace)
}

fn holding(namespace: &str, host: &str) -> String {
    fingerprint(&format!("{namespace}/{host}"))
}

fn holdings(certificate: &WantedCertificate) -> impl Iterator<Item = String> {
    certificate.hosts.iter().map(|host| holding(certificate.owner.namespace(), host))
}

fn hosts_fingerprint(certificate: &WantedCertificate) -> String {
    fingerprint(&String::from_iter(certificate.hosts.iter().flat_map(|host| [host, " "])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_namespace_cannot_fill_the_record_of_hosts() {
        let [busy, quiet] = [("busy", MAX_HELD_HOSTS), ("quiet", 1)].map(|(namespace, count)| {
            let mut owner = xebec_apimachinery::object::Object::default();
            owner.set(&["metadata", "namespace"], namespace);
            WantedCertificate {
                owner,
                secret: String::new(),
                hosts: (0..count).map(|it| it.to_string()).collect(),
            }
        });
        let mut ledger = OrderLedger::default();
        ledger.hold(&busy);
        ledger.retain(0, &[("busy/".to_owned(), busy.clone())].into(), |_| true);
        ledger.hold(&busy);
        ledger.hold(&quiet);
        assert!(ledger.is_held("quiet", "0"));
        assert_eq!(ledger.held_hosts.len(), MAX_HELD_HOSTS / 4 * 3 + 1);
    }

    #[test]
    fn waits_grow_and_follow_the_ca() {
        let mut ledger = OrderLedger::default();
        let minutes = [
            None,
            None,
            Some("7200"),
            Some("Thu, 01 Jan 1970 03:00:00 GMT"),
            Some("-1"),
            None,
            Some("9223372036854775807"),
        ]
        .map(|demand| {
            ledger.fail("a/b", "", 0, demand.map(str::to_owned));
            ledger.earliest_attempt("a/b") / 60
        });
        assert_eq!(minutes, [2, 6, 120, 180, 162, 360, 10_080]);
    }

    #[test]
    fn a_namespace_that_keeps_ordering_slows_only_itself() {
        let mut ledger = OrderLedger::default();
        let now = 1_000_000;
        let certificate =
            WantedCertificate { owner: Default::default(), secret: String::new(), hosts: [].into() };
        for _ in 0..BURST {
            assert!(ledger.earliest_attempt("a/b") <= now);
            ledger.begin("a/b", &certificate, now);
            ledger.finish("a/b", &certificate);
        }
        assert_eq!(["a/c", "other/b"].map(|key| ledger.earliest_attempt(key)), [now + INTERVAL, 0]);
    }

    #[test]
    fn an_order_of_an_earlier_release_is_given_up_after_three_attempts() {
        let mut entry: LedgerEntry =
            serde_json::from_str(r#"{"order": {"url": "u", "key_pem": "k"}}"#).expect("valid");
        let given_up = [(); 4].map(|()| entry.count_failure_of_order().is_some());
        assert_eq!(given_up, [false, false, true, false]);
    }
}
