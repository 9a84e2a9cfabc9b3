//! Orders and renews certificates from an ACME CA, one at a time.
//!
//! ```text
//! Ingresses, Gateways ─► wishes ─► due? ─► ledger admits ─► order ─► Secret
//!                                                            │
//!                                ingress pods, DNS ◄─ challenges
//! ```
//!
//! The account, each order's URL and key, and all waiting times are in the store before they matter. A new leader
//! resumes an order instead of placing another, and keeps to the waits of the old one.

mod dns;
mod issued_secret;
mod ledger;
mod order;
mod renewal_info;
mod settings;
mod storage;
mod transport;
mod validation;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant, sleep, timeout_at};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_controllers::{EventRecord, EventType};
use xebec_ingress_routes::acme::{
    ACME, CertificateWishes, DnsDomains, ISSUED, ORDER_FAILED, WantedCertificate,
};
use xebec_ingress_routes::{HOST_OWNERS, read_host_owners};
use xebec_model::built_in_ingress::INPUT_NAMESPACE;
use xebec_state::Key;

use self::issued_secret::{IssuedCertificate, renewal_time};
use self::ledger::OrderLedger;
use self::order::OrderRun;
use self::renewal_info::RenewalAdvisor;
use self::settings::AcmeSettings;
use self::storage::{AcmeStorage, SECRETS};
use crate::leader::LeaderTerm;

const COMPONENT: &str = "acme-controller";
const ASKING_KINDS: [&str; 3] = [
    "networking.k8s.io/ingresses",
    "gateway.networking.k8s.io/gateways",
    "gateway.networking.k8s.io/listenersets",
];
/// The pause after each look at the state, so that other writes rarely wake this loop.
const PAUSE: Duration = Duration::from_secs(1);
const AFTER_WRITE_ERROR: Duration = Duration::from_secs(10);
/// How often a lasting problem becomes an event, since events expire.
const REMINDER: Duration = Duration::from_secs(900);

/// Runs until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let mut revisions = term.context.revisions.clone();
    let api = &term.context.api;
    let mut issuer = CertificateIssuer {
        term: &term,
        advisor: RenewalAdvisor::default(),
        reported: BTreeSet::new(),
        reported_since: Instant::now(),
    };
    loop {
        let seen = api.state().revision();
        let wait = Box::pin(issuer.step()).await.unwrap_or_else(|error| {
            tracing::warn!(%error, "failed to store the state of certificate orders; will retry");
            AFTER_WRITE_ERROR
        });
        let deadline = Instant::now() + wait.min(REMINDER);
        loop {
            sleep(PAUSE).await;
            if Instant::now() >= deadline
                || ASKING_KINDS.iter().chain([&SECRETS]).any(|kind| api.state().changed_at(kind) > seen)
            {
                break;
            }
            if let Ok(Err(_)) = timeout_at(deadline, revisions.changed()).await {
                return;
            }
        }
    }
}

struct CertificateIssuer<'a> {
    term: &'a LeaderTerm,
    advisor: RenewalAdvisor,
    /// The uid and the message of each recent warning.
    reported: BTreeSet<(String, String)>,
    reported_since: Instant,
}

impl CertificateIssuer<'_> {
    /// Runs at most one order. Returns the time until the next is due.
    async fn step(&mut self) -> Result<Duration, ApiError> {
        let storage = AcmeStorage(self.term);
        let now = self.term.context.clock.now().as_second();
        let mut ledger = storage.ledger();
        let settings = AcmeSettings::from_secret(storage.settings().as_ref());
        let dns = settings.as_ref().ok().and_then(|settings| settings.dns.as_ref());
        let dns_domains = dns.map(|dns| dns.domains.clone()).unwrap_or_default();
        let CertificateWishes { wanted, mut problems } = self.read_wishes(&ledger, &dns_domains);
        let settings = match settings {
            Ok(settings) => settings,
            Err(error) => {
                // Other problems may only follow from this one, such as a wildcard that cannot be proven.
                let refused = problems.into_iter().map(|(object, _)| object);
                let asking = refused.chain(wanted.into_values().map(|it| it.owner));
                self.report(asking.map(|object| (object, error.to_string())).collect()).await;
                return Ok(REMINDER);
            }
        };
        ledger.adopt_settings(&settings);
        let mut due_times = BTreeMap::new();
        let mut fitting = BTreeMap::new();
        for (key, certificate) in &wanted {
            let stored = storage.secret_of(certificate);
            match renewal_time(stored.as_ref(), certificate, &settings.directory) {
                Ok(time) => {
                    due_times.insert(key.as_str(), time);
                    if time > 0
                        && let Some(issued) =
                            stored.and_then(|it| IssuedCertificate::read(&it, &settings.directory))
                    {
                        fitting.insert(key.as_str(), issued);
                    }
                }
                Err(error) => problems.push((certificate.owner.clone(), error.to_string())),
            }
        }
        self.advisor.refresh(&fitting, &settings, &ledger, now).await;
        for (key, time) in &mut due_times {
            *time = self.advisor.renewal_time(key).unwrap_or(*time);
        }

        ledger.retain(now, &wanted, |key| due_times.get(key).is_some_and(|time| *time <= now));
        storage.save_ledger(&ledger).await?;
        problems.extend(
            wanted
                .iter()
                .filter_map(|(key, it)| Some((it.owner.clone(), ledger.describe_failure(key, it, now)?))),
        );
        self.report(problems).await;

        match due_times.into_iter().map(|(key, time)| (time.max(ledger.earliest_attempt(key)), key)).min() {
            Some((time, key)) if time <= now => {
                self.order(&settings, ledger, key, &wanted[key]).await.map(|()| Duration::ZERO)
            }
            next => {
                storage.publish(&[]).await?;
                self.remove_dns_records(&settings, ledger).await?;
                let next = next.map(|(time, _)| time).into_iter().chain(self.advisor.next_question()).min();
                Ok(next.map_or(REMINDER, |time| Duration::from_secs(time.abs_diff(now))))
            }
        }
    }

    /// Decodes nothing in a cluster that does not use the annotation.
    fn read_wishes(&self, ledger: &OrderLedger, dns_domains: &DnsDomains) -> CertificateWishes {
        let state = self.term.context.api.state();
        let entries = || ASKING_KINDS.iter().flat_map(|kind| state.list(kind, None)).map(|(.., entry)| entry);
        let is_used =
            entries().any(|entry| str::from_utf8(&entry.value).is_ok_and(|text| text.contains(ACME)));
        let record = state.get(&Key::new("configmaps", INPUT_NAMESPACE, HOST_OWNERS));
        let owners = read_host_owners(
            &record.and_then(|entry| self.term.objects.read_in_passing(entry)).unwrap_or_default(),
        );
        CertificateWishes::new(
            entries().take_while(|_| is_used).filter_map(|entry| self.term.objects.read_in_passing(entry)),
            &owners,
            dns_domains,
            |namespace, host| ledger.is_held(namespace, host),
        )
    }

    async fn order(
        &mut self,
        settings: &AcmeSettings,
        mut ledger: OrderLedger,
        key: &str,
        certificate: &WantedCertificate,
    ) -> Result<(), ApiError> {
        let storage = AcmeStorage(self.term);
        let now = || self.term.context.clock.now().as_second();
        // The CA hears nothing from a leader that cannot write.
        ledger.begin(key, certificate, now());
        storage.save_ledger(&ledger).await?;
        match (OrderRun { storage, settings, ledger: &mut ledger, key, certificate }).complete().await {
            Ok(()) => {
                ledger.finish(key, certificate);
                self.advisor.note_issued(key, now());
                let message = format!("secret {:?} has a new certificate", certificate.secret);
                let event =
                    EventRecord::new(&certificate.owner, COMPONENT, EventType::Normal, ISSUED, message);
                self.term.record(event).await;
                // The object's other problems must come after that event.
                self.reported.retain(|(uid, _)| uid != certificate.owner.uid());
            }
            Err((error, retry_after)) => ledger.fail(key, &error.to_string(), now(), retry_after),
        }
        storage.save_ledger(&ledger).await?;
        self.remove_dns_records(settings, ledger).await
    }

    /// Also those of an earlier leader.
    async fn remove_dns_records(
        &self,
        settings: &AcmeSettings,
        mut ledger: OrderLedger,
    ) -> Result<(), ApiError> {
        let records = std::mem::take(&mut ledger.dns_records);
        if records.is_empty() {
            return Ok(());
        }
        if let Some(dns) = &settings.dns {
            dns.remove(records).await;
        }
        AcmeStorage(self.term).save_ledger(&ledger).await
    }

    async fn report(&mut self, problems: Vec<(Object, String)>) {
        let mut known = std::mem::take(&mut self.reported);
        if self.reported_since.elapsed() >= REMINDER {
            known = BTreeSet::new();
            self.reported_since = Instant::now();
        }
        for (object, message) in problems {
            let key = (object.uid().to_owned(), message.clone());
            if self.reported.insert(key.clone()) && !known.contains(&key) {
                let event = EventRecord::new(&object, COMPONENT, EventType::Warning, ORDER_FAILED, message);
                self.term.record(event).await;
            }
        }
    }
}

/// Stands for a text that is too long or too secret to store.
fn fingerprint(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..16])
}

/// The value of a Secret's key.
fn secret_text(secret: &Object, key: &str) -> String {
    let bytes = BASE64_STANDARD.decode(xebec_model::secret::DATA.get(secret).text(key)).unwrap_or_default();
    String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').trim().to_owned()
}
