//! Times how long each host and listener may keep a certificate that new tables no longer have.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use xebec_ingress_routes::{CertificateUser, IngressTable};

/// How long its successor may take to arrive.
const CERTIFICATE_WAIT: Duration = Duration::from_millis(500);

/// When each running wait ends.
#[derive(Default)]
pub(crate) struct CertificateWaits(BTreeMap<CertificateUser, Instant>);

impl CertificateWaits {
    /// Gives `table` the certificates of `served` whose wait begins or goes on.
    pub(crate) fn apply(&mut self, table: &mut IngressTable, served: &IngressTable, now: Instant) {
        let earlier = std::mem::take(&mut self.0);
        table.keep_certificates_of(served, |user| {
            let end = earlier.get(&user).copied().unwrap_or(now + CERTIFICATE_WAIT);
            let is_waiting = now < end;
            if is_waiting {
                tracing::debug!(?user, "keeping a certificate until its successor arrives");
                self.0.insert(user, end);
            }
            is_waiting
        });
    }

    /// When a new table is needed, even if nothing changes.
    pub(crate) fn next_end(&self) -> Option<Instant> {
        self.0.values().min().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table_with(hosts: &str) -> IngressTable {
        let mut table = IngressTable::default();
        table.certificates.extend(hosts.chars().map(|host| (host.to_string(), Default::default())));
        table
    }

    #[test]
    fn each_host_waits_by_itself() {
        let start = Instant::now();
        let mut waits = CertificateWaits::default();
        let mut served = table_with("ab");
        for (time_ms, hosts, expected, end_ms) in [
            (0, "bc", "abc", Some(500)),
            (400, "c", "abc", Some(500)),
            (500, "c", "bc", Some(900)),
            (900, "c", "c", None),
        ] {
            let mut table = table_with(hosts);
            waits.apply(&mut table, &served, start + Duration::from_millis(time_ms));
            assert_eq!(table.certificates, table_with(expected).certificates);
            assert_eq!(waits.next_end().map(|end| (end - start).as_millis()), end_ms);
            served = table;
        }
    }
}
