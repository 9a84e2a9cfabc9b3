//! What this crate uses of the master that it runs in.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use jiff::Timestamp;
use tokio::sync::watch;
use tokio::time::Instant;
use xebec_apimachinery::error::ApiError;
use xebec_apiserver::ApiServer;
use xebec_controllers::EventRecord;
use xebec_rpc::v1::backup_response::Part;
use xebec_state::State;

use crate::backups::catalog::BackupCatalog;
use crate::backups::default_setting::DefaultSetting;

/// All objects of the cluster, as `xctl cluster backup` receives them.
pub type ObjectParts = BoxStream<'static, Result<Part>>;

/// What needs the master's Raft node or its keys.
#[tonic::async_trait]
pub trait MasterHost: Send + Sync + 'static {
    /// Fails unless a majority confirms that this master still leads in this term.
    async fn confirm_term(&self, number: u64) -> Result<()>;

    /// They have every write that was acknowledged before the call.
    async fn export_objects(&self) -> Result<ObjectParts>;

    /// Encrypts a text under the masters' key. It opens only under the same name.
    fn seal(&self, name: &str, text: &str) -> Result<String>;

    /// Opens the result of [`Self::seal`].
    fn unseal(&self, name: &str, sealed: &str) -> Result<String>;
}

/// One master, whether it leads or not.
pub struct VolumeMaster {
    pub(crate) api: Arc<ApiServer>,
    pub(crate) cluster_id: String,
    pub(crate) host: Box<dyn MasterHost>,
    pub(crate) default_setting: Option<DefaultSetting>,
    pub(crate) backup_catalog: BackupCatalog,
}

xebec_transport::impl_send_and_sync!(VolumeMaster { api, cluster_id, host, default_setting, backup_catalog });

impl VolumeMaster {
    /// With a `default_folder`, which has `backup.passphrase`, the objects are saved while backups are not enabled.
    #[must_use]
    pub fn new(
        api: Arc<ApiServer>,
        cluster_id: String,
        host: Box<dyn MasterHost>,
        default_folder: Option<PathBuf>,
    ) -> Self {
        let default_setting = default_folder.map(|folder| DefaultSetting { folder });
        Self { api, cluster_id, host, default_setting, backup_catalog: BackupCatalog::default() }
    }

    pub(crate) fn state(&self) -> Arc<State> {
        self.api.state()
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.api.settings().clock.now()
    }

    /// Waits until [`Self::state`] has all that any master has acknowledged.
    pub(crate) async fn barrier(&self) -> Result<(), ApiError> {
        Ok(self.api.store().barrier().await?)
    }
}

/// One term in which a master leads.
#[derive(Clone)]
pub struct VolumeTerm {
    /// The leader.
    pub master: Arc<VolumeMaster>,
    /// The store refuses each write that carries the number of an earlier term.
    pub number: u64,
    /// When it began.
    pub since: Instant,
    /// Notified when the state may have changed.
    pub revisions: watch::Receiver<u64>,
    /// Stores an event.
    pub record_event: Arc<dyn Fn(EventRecord) -> BoxFuture<'static, ()> + Send + Sync>,
}
