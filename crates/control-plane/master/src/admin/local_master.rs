//! Calls the master of this host on its peer port, with that master's own files.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use xebec_raft::identity::Identity;
use xebec_raft::proto::v1::Envelope;
use xebec_raft::proto::v1::host_client::HostClient;

use crate::bootstrap;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{PkiFiles, PortTls};
use crate::ports::listen;

const TIMEOUT: Duration = Duration::from_secs(10);
const RELOAD_INTERVAL: Duration = Duration::from_millis(20);

/// A connection to the running master of a configuration.
pub(super) struct LocalMaster {
    pub(super) client: HostClient<Channel>,
    pub(super) envelope: Option<Envelope>,
}

impl LocalMaster {
    pub(super) async fn connect(config: &MasterConfig) -> Result<Self, MasterError> {
        let Some(identity) = Identity::load(&config.data_dir, &config.name)? else {
            let dir = config.data_dir.display();
            let why = format!(
                "data_dir = {dir} contains no master data: pass the configuration of a master on this host"
            );
            return Err(MasterError::Refused(why));
        };
        if identity.removed {
            return Err(bootstrap::removed_error(config));
        }
        let connector = listen::peer_connector(&load_peer_tls(&PkiFiles::open(&config.data_dir)?).await?)?;
        let endpoint = Endpoint::from_shared(format!("http://{}", config.peer_address))
            .map_err(|error| silence_error(config, &error.to_string()))?
            .connect_timeout(TIMEOUT)
            .timeout(TIMEOUT);
        let channel = tokio::time::timeout(TIMEOUT, connector.connect(&endpoint))
            .await
            .map_err(|_| silence_error(config, &format!("no answer within {TIMEOUT:?}")))?
            .map_err(|error| silence_error(config, &xebec_transport::error::with_causes(&error)))?;
        let own_id = identity.raft_id;
        let cluster_id = identity.cluster_id;
        let envelope = Some(Envelope { cluster_id, from: own_id, to: own_id });
        Ok(Self { client: HostClient::new(channel), envelope })
    }
}

/// A master that renews its certificate replaces the key's file first. The two do not match until it has replaced both.
async fn load_peer_tls(files: &PkiFiles) -> Result<PortTls, MasterError> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        match PortTls::load_peer(files) {
            Err(MasterError::Certificate(_)) if Instant::now() < deadline => sleep(RELOAD_INTERVAL).await,
            outcome => return outcome,
        }
    }
}

/// The error for a call that has failed.
pub(super) fn call_error(config: &MasterConfig, status: &Status) -> MasterError {
    match status.code() {
        Code::Aborted | Code::InvalidArgument => MasterError::Refused(status.message().to_owned()),
        _ => silence_error(config, status.message()),
    }
}

fn silence_error(config: &MasterConfig, why: &str) -> MasterError {
    let name = &config.name;
    let address = &config.peer_address;
    MasterError::Refused(format!(
        "the master {name} does not answer at peer_address = {address:?}: {why}: check that it is running on this host"
    ))
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use jiff::Timestamp;

    use super::*;
    use crate::pki::{CertificateAuthority, CertificatePurpose, PEER_CA_FILE};

    #[tokio::test(start_paused = true)]
    async fn waits_for_the_certificate_of_a_new_key() {
        let now = Timestamp::constant(1_800_000_000, 0);
        let ca = CertificateAuthority::create("c-1", now).expect("a CA");
        let purpose = CertificatePurpose::Serving { name: "m1".to_owned(), names: vec!["m1".to_owned()] };
        let [(_, old_certificate), (key, certificate)] =
            [(); 2].map(|()| ca.issue(&purpose, now).expect("issued"));
        let folder = tempfile::tempdir().expect("a folder");
        let files = PkiFiles::open(folder.path()).expect("a folder");
        files.write(PEER_CA_FILE, ca.certificate()).expect("written");
        files.write("peer.crt", old_certificate).expect("written");
        files.write("peer.key", key).expect("written");
        assert!(load_peer_tls(&files).await.is_err(), "a master that has died in between never writes it");

        let mut loading = pin!(load_peer_tls(&files));
        assert!(futures::poll!(&mut loading).is_pending());
        files.write("peer.crt", certificate).expect("written");
        assert!(loading.await.is_ok());
    }
}
