//! Reads a cluster through one kept connection. A wait asks many times a second, and starting `xctl` each time
//! would take more CPU than the cluster itself.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, PoisonError};

use anyhow::{Result, ensure};
use tokio::runtime::{Builder, Runtime};
use xebec_client::{ApiError, Client, ListParams};
use xebec_json::{Value, json};
use xebec_model::BuiltInKind;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{ClusterStatusRequest, ClusterStatusResponse};

/// Stands for every namespace in a list, and for none with a kind that has none.
pub const CLUSTER_WIDE: &str = "";

/// Its thread answers the masters' pings between requests.
static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
    Builder::new_multi_thread().worker_threads(1).enable_all().build().expect("the runtime starts")
});

/// A client that returns objects and lists as `xctl get -o json` prints them. Each call fails as that command does.
pub struct ApiReader {
    kubeconfig: PathBuf,
    kept: Mutex<Option<KeptClient>>,
}

struct KeptClient {
    client: Client,
    /// Masters rewrite the file when their addresses or keys change.
    kubeconfig_content: Vec<u8>,
}

impl ApiReader {
    /// Creates a reader that uses `kubeconfig`, which need not exist yet.
    #[must_use]
    pub fn new(kubeconfig: &Path) -> Self {
        Self { kubeconfig: kubeconfig.to_owned(), kept: Mutex::default() }
    }

    /// Reads one object.
    pub fn get(&self, kind: BuiltInKind, namespace: &str, name: &str) -> Result<Value> {
        let object = self.call(async |client| client.get(kind, namespace, name).await)?;
        Ok(object.into_value())
    }

    /// Lists all objects of a kind.
    pub fn list(&self, kind: BuiltInKind, namespace: &str) -> Result<Value> {
        self.list_labeled(kind, namespace, "")
    }

    /// Lists the objects that a label selector matches.
    pub fn list_labeled(&self, kind: BuiltInKind, namespace: &str, selector: &str) -> Result<Value> {
        let params = ListParams { label_selector: selector.to_owned(), ..ListParams::default() };
        let list = self.call(async |client| client.list(kind, namespace, &params).await)?;
        let items: Vec<Value> = list.items.into_iter().map(|object| object.into_value()).collect();
        Ok(json!({"items": items}))
    }

    /// Returns the name of the leader, according to the master that answers.
    pub fn leader(&self) -> Result<String> {
        let status = self.cluster_status()?;
        ensure!(!status.leader.is_empty(), "there is no leader");
        Ok(status.leader)
    }

    /// Returns the names of the masters that vote.
    pub fn voters(&self) -> Result<Vec<String>> {
        let voters = self.cluster_status()?.masters.into_iter().filter(|master| master.voter);
        Ok(voters.map(|master| master.name).collect())
    }

    fn cluster_status(&self) -> Result<ClusterStatusResponse> {
        let ask = |channel| async { ClusterClient::new(channel).status(ClusterStatusRequest {}).await };
        Ok(self.call(async |client| client.call_service(true, ask).await)?.into_inner())
    }

    fn call<T>(&self, request: impl AsyncFnOnce(Client) -> Result<T, ApiError>) -> Result<T> {
        RUNTIME.block_on(async { Ok(request(self.client()?).await?) })
    }

    fn client(&self) -> Result<Client> {
        let kubeconfig_content = fs::read(&self.kubeconfig)?;
        let mut kept = self.kept.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(kept) = kept.as_ref()
            && kept.kubeconfig_content == kubeconfig_content
        {
            return Ok(kept.client.clone());
        }
        let client = Client::from_kubeconfig(&self.kubeconfig)?;
        *kept = Some(KeptClient { client: client.clone(), kubeconfig_content });
        Ok(client)
    }
}
