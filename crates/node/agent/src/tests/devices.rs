//! Pods with ResourceClaims, and a driver that is served over a Unix socket.

use std::fs;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use tokio::net::UnixListener;
use tokio::task::JoinSet;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::transport::Server;
use tonic::{Request, Response, Status};
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::claims::{delete_pod, until_refused};
use super::test_cluster::{TestCluster, single_container};
use crate::data_dir::DataDir;
use crate::plugins::proto::dra::dra_plugin_server::{DraPlugin, DraPluginServer};
use crate::plugins::proto::dra::*;
use crate::plugins::proto::registration::registration_server::{Registration, RegistrationServer};
use crate::plugins::proto::registration::*;

const DRIVER: &str = "gpu.example.com";

type Answer<T> = Result<Response<T>, Status>;

#[derive(Clone)]
struct TestDriver {
    cdi_folder: PathBuf,
    calls: Arc<Mutex<Vec<&'static str>>>,
}

impl TestDriver {
    /// Serves until the returned task is dropped.
    fn start(cluster: &TestCluster) -> (Self, JoinSet<()>) {
        let data_dir = DataDir::new(&cluster.config.data_dir);
        let driver = Self { cdi_folder: data_dir.cdi_specs(), calls: Arc::default() };
        let registry = data_dir.kubelet_dir().registry();
        fs::create_dir_all(&registry).and(fs::create_dir_all(&driver.cdi_folder)).expect("mkdir");
        let incoming =
            UnixListenerStream::new(UnixListener::bind(registry.join("gpu.sock")).expect("a socket"));
        let server = Server::builder()
            .add_service(RegistrationServer::new(driver.clone()))
            .add_service(DraPluginServer::new(driver.clone()));
        let mut task = JoinSet::new();
        task.spawn(async { server.serve_with_incoming(incoming).await.expect("serves") });
        (driver, task)
    }

    fn last_call(&self) -> Option<&'static str> {
        self.calls.lock().expect("lock is not poisoned").last().copied()
    }
}

#[tonic::async_trait]
impl Registration for TestDriver {
    async fn get_info(&self, _: Request<InfoRequest>) -> Answer<PluginInfo> {
        let name = DRIVER.into();
        let supported_versions = vec!["v1.DRAPlugin".into()];
        Ok(Response::new(PluginInfo {
            r#type: "DRAPlugin".into(),
            name,
            endpoint: String::new(),
            supported_versions,
        }))
    }

    async fn notify_registration_status(
        &self,
        _: Request<RegistrationStatus>,
    ) -> Answer<RegistrationStatusResponse> {
        Ok(Response::new(RegistrationStatusResponse {}))
    }
}

#[tonic::async_trait]
impl DraPlugin for TestDriver {
    async fn node_prepare_resources(
        &self,
        request: Request<NodePrepareResourcesRequest>,
    ) -> Answer<NodePrepareResourcesResponse> {
        self.calls.lock().expect("lock is not poisoned").push("prepare");
        let described = ["x", "y"]
            .map(|name| json!({"name": name, "containerEdits": {"env": [format!("GPU_{name}=1")]}}));
        let spec = json!({"kind": "example.com/gpu", "devices": described});
        fs::write(self.cdi_folder.join("gpu.json"), spec.to_string()).expect("written");
        let device = |name: &str| Device {
            request_names: vec![format!("{name}/large")],
            cdi_device_ids: vec![format!("example.com/gpu={name}")],
        };
        let result =
            NodePrepareResourceResponse { devices: vec![device("x"), device("y")], error: String::new() };
        Ok(Response::new(NodePrepareResourcesResponse {
            claims: [(request.get_ref().claims[0].uid.clone(), result)].into(),
        }))
    }

    async fn node_unprepare_resources(
        &self,
        request: Request<NodeUnprepareResourcesRequest>,
    ) -> Answer<NodeUnprepareResourcesResponse> {
        self.calls.lock().expect("lock is not poisoned").push("unprepare");
        let result = NodeUnprepareResourceResponse::default();
        Ok(Response::new(NodeUnprepareResourcesResponse {
            claims: [(request.get_ref().claims[0].uid.clone(), result)].into(),
        }))
    }
}

fn spec_with_request(request: &str) -> Value {
    let mut spec = single_container("nginx", "Always");
    spec["resourceClaims"] = json!([{"name": "gpu", "resourceClaimName": "shared"}]);
    spec["containers"][0]["resources"] = json!({"claims": [{"name": "gpu", "request": request}]});
    spec
}

#[tokio::test(start_paused = true)]
async fn a_claim_is_prepared_before_its_first_pod_and_unprepared_after_its_last() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.spawn_storage_tasks();
    let uids = [("a", "x"), ("b", "y")].map(|(pod, request)| cluster.bind(pod, spec_with_request(request)));
    cluster.bind("stranger", spec_with_request("x"));
    cluster.put(json!({"apiVersion": "resource.k8s.io/v1", "kind": "ResourceClaim",
        "metadata": {"namespace": "default", "name": "shared"},
        "status": {"allocation": {"devices": {"results": [{"driver": DRIVER}]}}, "reservedFor": [{"uid": uids[0]}, {"uid": uids[1]}]}}));
    until_refused(&cluster, "stranger", "is not allocated for this pod").await;
    until_refused(&cluster, "a", "DRA driver gpu.example.com is not registered").await;

    let (driver, _server) = TestDriver::start(&cluster);
    cluster.until_running("a").await;
    cluster.until_running("b").await;
    let env = cluster.runtime.container_spec(&uids[1], "web.0").expect("the runtime has the spec").env;
    assert_eq!(
        env.iter().map(|(name, _)| name.as_str()).filter(|name| name.starts_with("GPU")).collect::<Vec<_>>(),
        ["GPU_y"]
    );

    cluster.restart().await;
    cluster.spawn_storage_tasks();
    delete_pod(&cluster, "a").await;
    cluster.advance_seconds(10).await;
    assert_eq!(driver.last_call(), Some("prepare"), "a pod still uses the claim");
    delete_pod(&cluster, "b").await;
    cluster.until("the claim is unprepared", |_| driver.last_call() == Some("unprepare")).await;
    cluster.stop().await;
}
