//! Takes device plugins in, by `device-plugins/kubelet.sock` or by `plugins_registry`, and follows their lists.
//! The latest plugin of a resource replaces the one before it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{StreamExt as _, stream};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::Mutex;
use tokio_stream::wrappers::UnixListenerStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Request, Response, Status};
use xebec_apimachinery::backoff::Backoff;

use super::fixed_headers::copy_frames;
use super::inventory::{DeviceInventory, DeviceOffer};
use super::plugin_client::PluginClient;
use crate::plugins::proto::device_plugin::registration_server::{Registration, RegistrationServer};
use crate::plugins::proto::device_plugin::{Empty, RegisterRequest};
use crate::plugins::{PluginHandler, RegisteredPlugin};

const API_VERSION: &str = "v1beta1";
const MAX_PLUGINS: usize = 256;
const BUFFER_BYTES: usize = 4096;
const MIN_RETRY_DELAY: Duration = Duration::from_millis(500);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(30);

pub(crate) struct DeviceRegistrar {
    folder: PathBuf,
    inventory: DeviceInventory,
    /// By resource.
    followers: Mutex<BTreeMap<String, AbortOnDropHandle<()>>>,
}

impl DeviceRegistrar {
    pub(crate) fn new(folder: PathBuf, inventory: DeviceInventory) -> Arc<Self> {
        Arc::new(Self { folder, inventory, followers: Mutex::default() })
    }

    /// Never returns. Each new socket makes the plugins register again.
    pub(crate) async fn serve(self: Arc<Self>) {
        loop {
            match listen(&self.folder) {
                Ok(listener) => {
                    let clients =
                        tokio_stream::StreamExt::map_while(UnixListenerStream::new(listener), Result::ok);
                    clients
                        .for_each_concurrent(MAX_PLUGINS, |client| self.clone().serve_client(client))
                        .await;
                }
                Err(error) => {
                    tracing::warn!(%error, "failed to create the socket for device plugins; retrying")
                }
            }
            tokio::time::sleep(MAX_RETRY_DELAY).await;
        }
    }

    async fn serve_client(self: Arc<Self>, mut client: UnixStream) {
        let (own_end, server_end) = tokio::io::duplex(BUFFER_BYTES);
        let (from_client, mut to_client) = client.split();
        let (mut from_server, to_server) = tokio::io::split(own_end);
        let connections = stream::iter([io::Result::Ok(server_end)]).chain(stream::pending());
        let server = tonic::transport::Server::builder().add_service(RegistrationServer::from_arc(self));
        // The plugin reports a broken connection.
        tokio::select! {
            _ = server.serve_with_incoming(connections) => {}
            _ = copy_frames(from_client, to_server) => {}
            _ = tokio::io::copy(&mut from_server, &mut to_client) => {}
        }
    }

    async fn admit(&self, plugin: RegisteredPlugin) -> Result<(), String> {
        check_plugin(&plugin)?;
        let mut followers = self.followers.lock().await;
        if let Some(earlier) = followers.remove(&plugin.name) {
            earlier.abort();
            // It must not write after its successor.
            let _ = earlier.await;
        }
        if followers.len() >= MAX_PLUGINS {
            return Err(format!("a node takes at most {MAX_PLUGINS} resources of device plugins"));
        }
        self.inventory.add_resource(&plugin.name).map_err(|error| error.to_string())?;
        tracing::info!(resource = plugin.name, "registered a device plugin");
        followers.insert(
            plugin.name.clone(),
            AbortOnDropHandle::new(tokio::spawn(follow(plugin, self.inventory.clone()))),
        );
        Ok(())
    }
}

#[tonic::async_trait]
impl Registration for DeviceRegistrar {
    async fn register(&self, request: Request<RegisterRequest>) -> Result<Response<Empty>, Status> {
        let RegisterRequest { version, endpoint, resource_name } = request.into_inner();
        let socket = self.folder.join(endpoint.trim_start_matches('/'));
        let admitted =
            self.admit(RegisteredPlugin { name: resource_name, socket, versions: vec![version] }).await;
        admitted.map(|()| Response::new(Empty {})).map_err(Status::invalid_argument)
    }
}

impl PluginHandler for DeviceRegistrar {
    fn plugin_type(&self) -> &str {
        "DevicePlugin"
    }

    fn register<'a>(&'a self, plugin: &'a RegisteredPlugin) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(self.admit(plugin.clone()))
    }

    /// The devices go when the plugin's list ends.
    fn deregister<'a>(&'a self, _: &'a RegisteredPlugin) -> BoxFuture<'a, ()> {
        Box::pin(async {})
    }
}

fn check_plugin(RegisteredPlugin { name, versions, .. }: &RegisteredPlugin) -> Result<(), String> {
    if !versions.iter().any(|version| version == API_VERSION) {
        return Err(format!("the plugin offers {versions:?}, and this node needs {API_VERSION}"));
    }
    let is_reserved = !name.contains('/') || name.contains("kubernetes.io/") || name.starts_with("requests.");
    if is_reserved || xebec_apimachinery::name::qualified(name).is_err() {
        return Err(format!("{name:?} is not an extended resource: use a name such as example.com/gpu"));
    }
    Ok(())
}

/// Some plugins notice a new agent by its new socket, and others by the loss of their own.
fn listen(folder: &Path) -> io::Result<UnixListener> {
    fs::create_dir_all(folder)?;
    fs::set_permissions(folder, fs::Permissions::from_mode(0o750))?;
    for entry in
        fs::read_dir(folder)?.flatten().filter(|it| it.file_type().is_ok_and(|kind| kind.is_socket()))
    {
        // If our own stays, the bind reports that.
        let _ = fs::remove_file(entry.path());
    }
    // The path of a socket has at most 107 bytes.
    let folder = File::open(folder)?;
    UnixListener::bind(format!("/proc/self/fd/{}/kubelet.sock", folder.as_raw_fd()))
}

/// Keeps trying, because a plugin may register before it listens.
async fn follow(plugin: RegisteredPlugin, inventory: DeviceInventory) {
    let mut backoff = Backoff::new(MIN_RETRY_DELAY, MAX_RETRY_DELAY);
    let mut last_cause = None;
    loop {
        let cause = read_lists(&plugin, &inventory).await.err().map(|error| error.to_string());
        inventory.set_offer(&plugin.name, None);
        if std::mem::replace(&mut last_cause, cause) != last_cause {
            tracing::warn!(resource = plugin.name, cause = last_cause, "lost a device plugin");
        }
        tokio::time::sleep(backoff.next_wait()).await;
    }
}

async fn read_lists(plugin: &RegisteredPlugin, inventory: &DeviceInventory) -> Result<(), tower::BoxError> {
    let client = Arc::new(PluginClient::connect(&plugin.socket).await?);
    let mut lists = client.watch_devices().await?;
    while let Some(list) = lists.message().await? {
        let total = list.devices.iter().map(|device| &device.id).collect::<BTreeSet<_>>().len();
        let healthy = list.devices.into_iter().filter(|it| it.health == "Healthy").map(|it| it.id).collect();
        inventory
            .set_offer(&plugin.name, Some(Arc::new(DeviceOffer { plugin: client.clone(), healthy, total })));
    }
    Ok(())
}
