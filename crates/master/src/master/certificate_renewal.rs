//! Renews the certificates of a master's two ports, at every start and once a day.

use std::io::ErrorKind;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apiserver::clock::{Clock as _, SystemClock};

use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::master::MasterContext;
use crate::pki::{ClusterKeys, MasterPort, PkiFiles, ServingCertificate};

/// The interval of certificate renewals, in wall-clock time. The certificates are valid for a week.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(24 * 3600);
/// How often to check whether a renewal is due. A single long sleep would not do: it pauses while
/// the host is suspended, and ignores changes of the clock.
const RENEWAL_CHECK_INTERVAL: Duration = Duration::from_secs(60);

type PortCertificate = (MasterPort, Arc<ServingCertificate>);
type PortCertificates = [PortCertificate; 2];

/// Issues new certificates for both ports, used from the next connection on.
pub(super) fn renew_port_certificates(
    shared: &MasterContext,
    files: &PkiFiles,
    ports: &PortCertificates,
) -> Result<(), MasterError> {
    ports.iter().try_for_each(|port| renew_port_certificate(&shared.config, &shared.keys, files, port))
}

/// Issues a new certificate for one port. Also runs at every start, so that a master works again at a
/// new address, or after a month offline.
pub(super) fn renew_port_certificate(
    config: &MasterConfig,
    keys: &ClusterKeys,
    files: &PkiFiles,
    (port, served): &PortCertificate,
) -> Result<(), MasterError> {
    let (key, certificate) = keys.authority.issue(&port.certificate_purpose(config), SystemClock.now())?;
    served.replace(&key, &certificate, keys.authority.certificate())?;
    match port.save_certificate(files, key, certificate) {
        // The master must start on a full disk. Only the next start and `xebec kubeconfig` read the files.
        Err(MasterError::Io { path, source })
            if matches!(source.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded) =>
        {
            tracing::warn!(path = %path.display(), "cannot save a new certificate, because the disk is full");
            Ok(())
        }
        outcome => outcome,
    }
}

pub(super) async fn renew_port_certificates_daily(
    shared: Arc<MasterContext>,
    files: PkiFiles,
    ports: PortCertificates,
) {
    let mut issued = shared.now();
    loop {
        tokio::select! {
            () = tokio::time::sleep(RENEWAL_CHECK_INTERVAL) => {}
            () = shared.stop.cancelled() => return,
        }
        let now = shared.now();
        if !is_renewal_due(issued, now) {
            continue;
        }
        match renew_port_certificates(&shared, &files, &ports) {
            Ok(()) => issued = now,
            Err(error) => {
                tracing::error!(%error, "failed to renew the certificates; retrying in a minute")
            }
        }
    }
}

/// Whether a day has passed. A clock that was set back counts too: the certificates may not be
/// valid yet.
fn is_renewal_due(issued: Timestamp, now: Timestamp) -> bool {
    (now.as_second() - issued.as_second()).unsigned_abs() >= RENEWAL_INTERVAL.as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificate_renewal_follows_clock_changes() {
        let issued: Timestamp = "2026-11-24T10:00:00Z".parse().expect("a time");
        let due =
            ["2026-11-25T09:59:59Z", "2026-11-25T10:00:00Z", "2026-12-24T10:00:00Z", "1970-01-01T00:00:20Z"]
                .map(|now| is_renewal_due(issued, now.parse().expect("a time")));
        assert_eq!(due, [false, true, true, true]);
    }
}
