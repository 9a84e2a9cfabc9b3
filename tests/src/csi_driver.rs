//! A CSI driver for tests, served over Unix sockets. Its one volume is a folder, which it mounts for real.

mod controller;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use nix::mount::{MsFlags, mount, umount};
use tokio::net::UnixListener;
use tokio::task::JoinSet;
use tokio_stream::wrappers::UnixListenerStream;
use tonic::transport::Server;
use tonic::{Request, Response, Status};
use xebec_node_rpc::csi::controller_server::ControllerServer;
use xebec_node_rpc::csi::identity_server::IdentityServer;
use xebec_node_rpc::csi::node_server::{Node, NodeServer};
use xebec_node_rpc::csi::node_service_capability::{Rpc, Type, rpc};
use xebec_node_rpc::csi::*;
use xebec_node_rpc::registration::registration_server::{Registration, RegistrationServer};
use xebec_node_rpc::registration::*;

/// The name of the driver.
pub const DRIVER: &str = "disks.example.com";
const ENDPOINT: &str = "/var/lib/kubelet/plugins/csi.sock";

type Answer<T> = Result<Response<T>, Status>;

/// What the driver was told, and how it misbehaves.
#[derive(Default)]
pub struct DriverState {
    /// The methods that changed a volume, in their order.
    pub calls: Vec<&'static str>,
    /// The last request to create the volume.
    pub created: CreateVolumeRequest,
    /// The last request to stage it.
    pub staged: NodeStageVolumeRequest,
    /// The last request to publish it for a pod.
    pub published: NodePublishVolumeRequest,
    /// The last request to grow its file system.
    pub expanded: NodeExpandVolumeRequest,
    /// The method that fails.
    pub failing: &'static str,
    /// The driver reports success, but mounts and unmounts nothing.
    pub is_idle: bool,
    /// How many of the node's nine slots for volumes have other devices.
    pub taken_slots: i64,
    /// Publishing never ends.
    pub hangs: bool,
    /// The agent has accepted the driver.
    pub is_registered: bool,
}

/// The driver of the node with one data folder.
#[derive(Clone)]
pub struct TestDriver {
    /// The content of the volume.
    pub data: PathBuf,
    /// What the agent has in place of `/var/lib/kubelet`.
    dir: PathBuf,
    state: Arc<Mutex<DriverState>>,
}

impl TestDriver {
    /// Serves until the returned tasks are dropped.
    pub fn start(data_dir: &Path) -> (Self, JoinSet<()>) {
        let dir = data_dir.join("kubelet");
        let driver = Self { data: data_dir.join("disk"), dir, state: Arc::default() };
        fs::create_dir(&driver.data).expect("mkdir");
        let mut tasks = JoinSet::new();
        let plugin = Server::builder()
            .add_service(IdentityServer::new(driver.clone()))
            .add_service(ControllerServer::new(driver.clone()))
            .add_service(NodeServer::new(driver.clone()));
        let services = [
            (driver.on_host(ENDPOINT), plugin),
            (
                driver.registration_socket(),
                Server::builder().add_service(RegistrationServer::new(driver.clone())),
            ),
        ];
        for (path, service) in services {
            fs::create_dir_all(path.parent().expect("a folder")).expect("mkdir");
            let incoming = UnixListenerStream::new(UnixListener::bind(path).expect("a socket"));
            tasks.spawn(async { service.serve_with_incoming(incoming).await.expect("serves") });
        }
        (driver, tasks)
    }

    /// The socket by which the agent finds the driver.
    pub fn registration_socket(&self) -> PathBuf {
        self.dir.join("plugins_registry/disks-reg.sock")
    }

    /// Locks the state.
    pub fn state(&self) -> MutexGuard<'_, DriverState> {
        self.state.lock().expect("lock is not poisoned")
    }

    /// The driver's pod would have these paths mounted.
    fn on_host(&self, path: &str) -> PathBuf {
        self.dir.join(path.strip_prefix("/var/lib/kubelet/").expect("a path in /var/lib/kubelet"))
    }

    fn enter(&self, method: &'static str) -> Result<MutexGuard<'_, DriverState>, Status> {
        let mut state = self.state();
        if state.failing == method {
            return Err(Status::internal("the disk is busy"));
        }
        state.calls.push(method);
        Ok(state)
    }
}

/// The thread may have a mount namespace of its own.
fn is_mount_point(path: &Path) -> std::io::Result<bool> {
    Ok(fs::read_to_string("/proc/thread-self/mounts")?.contains(&format!(" {} ", path.display())))
}

#[tonic::async_trait]
impl Registration for TestDriver {
    async fn get_info(&self, _: Request<InfoRequest>) -> Answer<PluginInfo> {
        let name = DRIVER.into();
        let endpoint = ENDPOINT.into();
        Ok(Response::new(PluginInfo {
            r#type: "CSIPlugin".into(),
            name,
            endpoint,
            supported_versions: vec!["1.0.0".into()],
        }))
    }

    async fn notify_registration_status(
        &self,
        status: Request<RegistrationStatus>,
    ) -> Answer<RegistrationStatusResponse> {
        self.state().is_registered = status.get_ref().plugin_registered;
        Ok(Response::new(RegistrationStatusResponse {}))
    }
}

#[tonic::async_trait]
impl Node for TestDriver {
    async fn node_get_info(&self, _: Request<NodeGetInfoRequest>) -> Answer<NodeGetInfoResponse> {
        let segments = BTreeMap::from([("example.com/rack".into(), "r7".into())]);
        let accessible_topology = Some(Topology { segments });
        Ok(Response::new(NodeGetInfoResponse {
            node_id: "host-1".into(),
            max_volumes_per_node: 9 - self.state().taken_slots,
            accessible_topology,
        }))
    }

    async fn node_get_capabilities(
        &self,
        _: Request<NodeGetCapabilitiesRequest>,
    ) -> Answer<NodeGetCapabilitiesResponse> {
        let capability =
            |kind: rpc::Type| NodeServiceCapability { r#type: Some(Type::Rpc(Rpc { r#type: kind.into() })) };
        let capabilities = [rpc::Type::StageUnstageVolume, rpc::Type::ExpandVolume].map(capability).into();
        Ok(Response::new(NodeGetCapabilitiesResponse { capabilities }))
    }

    async fn node_stage_volume(
        &self,
        request: Request<NodeStageVolumeRequest>,
    ) -> Answer<NodeStageVolumeResponse> {
        assert!(self.on_host(&request.get_ref().staging_target_path).is_dir());
        self.enter("stage")?.staged = request.into_inner();
        Ok(Response::new(NodeStageVolumeResponse {}))
    }

    async fn node_unstage_volume(
        &self,
        request: Request<NodeUnstageVolumeRequest>,
    ) -> Answer<NodeUnstageVolumeResponse> {
        assert_eq!(self.enter("unstage")?.staged.staging_target_path, request.get_ref().staging_target_path);
        Ok(Response::new(NodeUnstageVolumeResponse {}))
    }

    async fn node_publish_volume(
        &self,
        request: Request<NodePublishVolumeRequest>,
    ) -> Answer<NodePublishVolumeResponse> {
        if self.state().hangs {
            self.state().calls.push("publish");
            return std::future::pending().await;
        }
        let mut state = self.enter("publish")?;
        let target = self.on_host(&request.get_ref().target_path);
        state.published = request.into_inner();
        fs::create_dir_all(&target)?;
        if !state.is_idle && !is_mount_point(&target)? {
            mount(Some(&self.data), &target, None::<&str>, MsFlags::MS_BIND, None::<&str>).expect("mounts");
        }
        Ok(Response::new(NodePublishVolumeResponse {}))
    }

    async fn node_unpublish_volume(
        &self,
        request: Request<NodeUnpublishVolumeRequest>,
    ) -> Answer<NodeUnpublishVolumeResponse> {
        let state = self.enter("unpublish")?;
        let target = self.on_host(&request.get_ref().target_path);
        if !state.is_idle && is_mount_point(&target)? {
            umount(&target).expect("unmounts");
        }
        Ok(Response::new(NodeUnpublishVolumeResponse {}))
    }

    async fn node_expand_volume(
        &self,
        request: Request<NodeExpandVolumeRequest>,
    ) -> Answer<NodeExpandVolumeResponse> {
        self.enter("expand")?.expanded = request.into_inner();
        Ok(Response::new(NodeExpandVolumeResponse {}))
    }
}
