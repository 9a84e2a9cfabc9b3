//! The ingress's main loop: watches Ingresses and the objects that they refer to, and gives the
//! server a new table after each change.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::broadcast::{Receiver, error::RecvError};
use tokio_util::sync::CancellationToken;
use xebec_api::object::Object;
use xebec_client::{Cache, Change, Client, InClusterError, Selection};
use xebec_dataplane::ingress::{IngressSources, SecretName, build_ingress_table};

use crate::config::Config;
use crate::memory_bounds::MAX_CONNECTIONS;
use crate::server::{IngressServer, ServerError, ServerSettings};

/// How long to collect changes after the first one. They come in bursts, as in a rollout or when a
/// node dies.
const DEBOUNCE: Duration = Duration::from_millis(20);
/// File descriptors that are reserved for uses other than connections.
const RESERVED_FILES: u64 = 256;

/// Why the ingress cannot run.
#[derive(Debug, thiserror::Error)]
pub enum IngressError {
    /// The ServiceAccount's files are unusable.
    #[error(transparent)]
    Api(#[from] InClusterError),
    /// The server failed.
    #[error(transparent)]
    IngressServer(#[from] ServerError),
}

/// Serves the Ingresses of its classes until `cancel`, then lets requests finish.
///
/// # Errors
/// [`IngressError`], if it cannot start. Unreachable masters are not an error: the ingress waits for
/// them at the start, and later serves its last known state.
pub async fn run(config: Config, cancel: CancellationToken) -> Result<(), IngressError> {
    let client = config.api.connect()?;
    let settings =
        ServerSettings { http: config.http, https: config.https, max_connections: connection_limit() };
    watch_and_serve(client, &settings, &cancel).await
}

/// Starts to listen when all lists are complete, so that a ready pod knows its rules.
async fn watch_and_serve(
    client: Client,
    settings: &ServerSettings,
    cancel: &CancellationToken,
) -> Result<(), IngressError> {
    let mut watches = IngressWatches::start(&client);
    let result = match cancel.run_until_cancelled(watches.synced()).await {
        Some(true) => serve(&mut watches, settings, cancel).await,
        _ => Ok(()),
    };
    watches.stop().await;
    result
}

async fn serve(
    watches: &mut IngressWatches,
    settings: &ServerSettings,
    cancel: &CancellationToken,
) -> Result<(), IngressError> {
    let mut server = IngressServer::new(tokio::io::stdout(), settings.max_connections)?;
    watches.publish_table(&mut server);
    let [http, https] = server.listen(settings)?;
    tracing::info!(%http, %https, "serving Ingresses");
    loop {
        watches.publish_table(&mut server);
        let next_change = async {
            watches.wait_for_change().await;
            tokio::time::sleep(DEBOUNCE).await;
        };
        if cancel.run_until_cancelled(next_change).await.is_none() {
            tracing::info!("stopping: waiting for running requests");
            server.stop().await;
            return Ok(());
        }
    }
}

/// The watches on all objects in the table.
struct IngressWatches {
    ingresses: ResourceWatch,
    classes: ResourceWatch,
    services: ResourceWatch,
    slices: ResourceWatch,
    secrets: ResourceWatch,
}

struct ResourceWatch {
    cache: Arc<Cache>,
    changes: Receiver<Change>,
}

impl ResourceWatch {
    fn start(client: &Client, group: &'static str, plural: &'static str, field_selector: &str) -> Self {
        let selection =
            Selection { field_selector: field_selector.to_owned(), ..Selection::all((group, plural)) };
        let (cache, changes) = Cache::start(client.clone(), selection);
        Self { cache, changes }
    }

    /// Waits for a change. Never returns once the sender is closed.
    async fn wait_for_change(&mut self) {
        if let Err(RecvError::Closed) = self.changes.recv().await {
            std::future::pending::<()>().await;
        }
    }
}

impl IngressWatches {
    fn start(client: &Client) -> Self {
        let networking = "networking.k8s.io";
        Self {
            ingresses: ResourceWatch::start(client, networking, "ingresses", ""),
            classes: ResourceWatch::start(client, networking, "ingressclasses", ""),
            services: ResourceWatch::start(client, "", "services", ""),
            slices: ResourceWatch::start(client, "discovery.k8s.io", "endpointslices", ""),
            secrets: ResourceWatch::start(client, "", "secrets", "type=kubernetes.io/tls"),
        }
    }

    fn all(&mut self) -> [&mut ResourceWatch; 5] {
        [&mut self.ingresses, &mut self.classes, &mut self.services, &mut self.slices, &mut self.secrets]
    }

    async fn synced(&mut self) -> bool {
        for watch in self.all() {
            if !watch.cache.synced().await {
                return false;
            }
        }
        true
    }

    /// Waits until one of the caches changes.
    async fn wait_for_change(&mut self) {
        let [ingresses, classes, services, slices, secrets] = self.all();
        tokio::select! {
            () = ingresses.wait_for_change() => {}
            () = classes.wait_for_change() => {}
            () = services.wait_for_change() => {}
            () = slices.wait_for_change() => {}
            () = secrets.wait_for_change() => {}
        }
    }

    /// Builds a table from the caches and gives it to the server.
    fn publish_table(&mut self, server: &mut IngressServer) {
        // Changes before this point are in the lists that are read next.
        self.all().into_iter().for_each(|watch| watch.changes = watch.changes.resubscribe());
        let key = |secret: &Arc<Object>| (secret.namespace().to_owned(), secret.name().to_owned());
        let secrets: Vec<SecretName> = self.secrets.cache.list().iter().map(key).collect();
        let table = build_ingress_table(&IngressSources {
            ingresses: &self.ingresses.cache.list(),
            classes: &self.classes.cache.list(),
            services: &self.services.cache.list(),
            slices: &self.slices.cache.list(),
            secrets: &secrets,
        });
        server.set_table(table, |(namespace, name)| self.secrets.cache.get(namespace, name));
    }

    async fn stop(mut self) {
        for watch in self.all() {
            watch.cache.stop().await;
        }
    }
}

/// How many client connections fit into the limit on open files. There may be as many connections
/// to endpoints, which have their own limit, as an HTTP/2 client can have several.
fn connection_limit() -> usize {
    use nix::sys::resource::{Resource, getrlimit, setrlimit};
    let (soft, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or((1024, 1024));
    let files = match setrlimit(Resource::RLIMIT_NOFILE, hard, hard) {
        Ok(()) => hard,
        Err(_) => soft,
    };
    usize::try_from(files.saturating_sub(RESERVED_FILES) / 2)
        .unwrap_or(MAX_CONNECTIONS)
        .clamp(16, MAX_CONNECTIONS)
}
