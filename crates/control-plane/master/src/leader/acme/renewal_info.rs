//! When the CA wants each certificate renewed (RFC 9773). It asks for an early renewal before it revokes one.
//!
//! The advice is kept in memory, and a new leader asks again. Times are seconds since 1970.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::Duration;

use instant_acme::{Account, Error};
use sha2::{Digest as _, Sha256};
use tokio::time::timeout;

use super::issued_secret::IssuedCertificate;
use super::ledger::OrderLedger;
use super::settings::AcmeSettings;
use super::transport::AcmeTransport;

/// The time until the next question where the CA has named none.
const DEFAULT_INTERVAL: i64 = 3600;
const MIN_INTERVAL: u64 = 60;
const MAX_INTERVAL: u64 = 86_400;
/// Orders wait meanwhile.
const ROUND_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct RenewalAdvisor {
    settings_version: String,
    /// By `NAMESPACE/SECRET`.
    advice: HashMap<String, RenewalAdvice>,
}

#[derive(Default)]
struct RenewalAdvice {
    renew_at: Option<i64>,
    ask_at: i64,
}

impl RenewalAdvisor {
    pub(super) fn renewal_time(&self, key: &str) -> Option<i64> {
        self.advice.get(key)?.renew_at
    }

    pub(super) fn next_question(&self) -> Option<i64> {
        self.advice.values().map(|advice| advice.ask_at).min()
    }

    /// Delays the first question about a new certificate, in case the CA wants every one renewed at once.
    pub(super) fn note_issued(&mut self, key: &str, now: i64) {
        self.advice.insert(key.to_owned(), RenewalAdvice { renew_at: None, ask_at: now + DEFAULT_INTERVAL });
    }

    /// Asks about the certificates whose turn it is, or about all after a change of the settings. Without an answer,
    /// the earlier advice holds.
    pub(super) async fn refresh(
        &mut self,
        certificates: &BTreeMap<&str, IssuedCertificate>,
        settings: &AcmeSettings,
        ledger: &OrderLedger,
        now: i64,
    ) {
        let has_changed = self.settings_version != settings.version;
        self.settings_version.clone_from(&settings.version);
        self.advice.retain(|key, _| certificates.contains_key(key.as_str()));
        let mut due = Vec::new();
        for (&key, certificate) in certificates {
            let advice = self.advice.entry(key.to_owned()).or_default();
            if has_changed || advice.ask_at <= now {
                advice.ask_at = now + DEFAULT_INTERVAL;
                due.push((key, certificate));
            }
        }
        if due.is_empty() {
            return;
        }
        let outcome = timeout(ROUND_TIMEOUT, self.ask(&due, settings, ledger, now)).await;
        tracing::debug!(count = due.len(), ?outcome, "asked the CA when to renew");
    }

    async fn ask(
        &mut self,
        certificates: &[(&str, &IssuedCertificate)],
        settings: &AcmeSettings,
        ledger: &OrderLedger,
        now: i64,
    ) -> Result<(), Error> {
        let Some(credentials) = ledger.credentials() else { return Ok(()) };
        let transport = AcmeTransport::new(&settings.roots)?;
        let account = Account::builder_with_http(Box::new(transport)).from_credentials(credentials).await?;
        for &(key, certificate) in certificates {
            match account.renewal_info(&certificate.id).await {
                Ok((info, interval)) => {
                    let window = info.suggested_window;
                    let advice = RenewalAdvice {
                        renew_at: choose_time(
                            certificate,
                            window.start.unix_timestamp()..window.end.unix_timestamp(),
                        ),
                        ask_at: now + interval.as_secs().clamp(MIN_INTERVAL, MAX_INTERVAL).cast_signed(),
                    };
                    self.advice.insert(key.to_owned(), advice);
                }
                Err(error) => tracing::debug!(secret = key, %error, "the CA does not say when to renew"),
            }
        }
        Ok(())
    }
}

/// Spreads certificates over the window, in the same way on every leader.
fn choose_time(certificate: &IssuedCertificate, window: Range<i64>) -> Option<i64> {
    if window.is_empty() {
        return None;
    }
    let position = i64::from(Sha256::digest(certificate.id.to_string())[0]);
    let chosen = window.start + (window.end - window.start) * position / 256;
    Some(chosen.min(certificate.lifetime.latest_renewal()))
}

#[cfg(test)]
mod tests {
    use instant_acme::CertificateIdentifier;

    use super::*;
    use crate::leader::acme::issued_secret::ValidityPeriod;

    #[test]
    fn advice_is_followed_unless_it_is_malformed_or_risks_the_expiry() {
        let id = CertificateIdentifier::new(vec![1].into(), vec![2].into());
        let certificate = IssuedCertificate { id, lifetime: ValidityPeriod { start: 0, end: 6000 } };
        for window in [-20..-10, 100..200, 4500..4900] {
            assert!(window.contains(&choose_time(&certificate, window.clone()).expect("a time")));
        }
        assert_eq!(choose_time(&certificate, 7000..8000), Some(5000));
        assert_eq!(choose_time(&certificate, Range { start: 200, end: 100 }), None);
    }
}
