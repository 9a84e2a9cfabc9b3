//! Calls the master of this host on its peer port, with that master's own files.

use std::time::Duration;

use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Status};
use xebec_raft::identity::Identity;
use xebec_rpc::raft::v1::Envelope;
use xebec_rpc::raft::v1::host_client::HostClient;

use crate::bootstrap;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{PkiFiles, PortTls};
use crate::ports::listen;

const TIMEOUT: Duration = Duration::from_secs(10);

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
        let connector = listen::peer_connector(&PortTls::load_peer(&PkiFiles::open(&config.data_dir)?)?)?;
        let endpoint = Endpoint::from_shared(format!("http://{}", config.peer_address))
            .map_err(|error| silence_error(config, &error.to_string()))?
            .connect_timeout(TIMEOUT)
            .timeout(TIMEOUT);
        let channel = tokio::time::timeout(TIMEOUT, connector.connect(&endpoint))
            .await
            .map_err(|_| silence_error(config, &format!("no answer within {TIMEOUT:?}")))?
            .map_err(|error| silence_error(config, &xebec_rpc::error::with_causes(&error)))?;
        let own_id = identity.raft_id;
        let cluster_id = identity.cluster_id;
        let envelope = Some(Envelope { cluster_id, from: own_id, to: own_id });
        Ok(Self { client: HostClient::new(channel), envelope })
    }
}

/// The error for a call that has failed.
pub(super) fn call_error(config: &MasterConfig, status: &Status) -> MasterError {
    match status.code() {
        Code::Aborted | Code::InvalidArgument => MasterError::Refused(status.message().to_owned()),
        Code::Unimplemented => {
            MasterError::Refused("the running master is of an earlier release: restart it".into())
        }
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
