//! The [`Client`], which treats several masters as one and all kinds of objects alike.

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_rpc::v1::{self, resources_client::ResourcesClient};

use crate::credentials::{Credentials, TlsError};
use crate::failover::call::{self, RetryPolicy};
use crate::failover::master_pool::{Channel, MasterPool};
use crate::failover::request_failure::{RequestFailure, RequestOutcome};
use crate::kubeconfig::{Kubeconfig, KubeconfigError};
use crate::server::Server;

/// The largest message: a page of a list, with room to spare.
const MAX_MESSAGE_BYTES: usize = 64 << 20;

/// Timeouts and write options of a client.
#[derive(Clone, Debug)]
pub struct ClientSettings {
    /// The time limit for a request, including all attempts.
    pub deadline: Duration,
    /// The time limit for one attempt, before the next master is tried.
    pub attempt_timeout: Duration,
    /// The manager in `metadata.managedFields` for all writes.
    pub field_manager: String,
    /// Servers validate writes and respond to them, but do not execute them.
    pub dry_run: bool,
}

impl Default for ClientSettings {
    fn default() -> Self {
        Self {
            deadline: Duration::from_secs(10),
            attempt_timeout: Duration::from_secs(5),
            field_manager: "xebec".to_owned(),
            dry_run: false,
        }
    }
}

type WarningHook = Arc<dyn Fn(&str) + Send + Sync>;

/// A client of the cluster. Clones share their connections.
#[derive(Clone)]
pub struct Client {
    pub(crate) pool: Arc<MasterPool>,
    pub(crate) settings: Arc<ClientSettings>,
    on_warning: Option<WarningHook>,
}

impl Client {
    /// Creates a client that connects on its first request.
    ///
    /// # Errors
    /// The credentials are not a valid TLS configuration.
    ///
    /// # Panics
    /// The list of servers is empty.
    pub fn new(servers: Vec<Server>, credentials: &Credentials) -> Result<Self, TlsError> {
        let pool = Arc::new(MasterPool::new(servers, credentials)?);
        Ok(Self { pool, settings: Arc::default(), on_warning: None })
    }

    /// Creates a client from a kubeconfig.
    ///
    /// # Errors
    /// The file cannot be read or lacks a field. The error names both.
    pub fn from_kubeconfig(path: &Path) -> Result<Self, KubeconfigError> {
        let config = Kubeconfig::read(path)?;
        Self::new(config.servers, &config.credentials)
            .map_err(|error| KubeconfigError::new(path, error.to_string()))
    }

    /// The settings.
    #[must_use]
    pub fn settings(&self) -> &ClientSettings {
        &self.settings
    }

    /// Replaces the settings.
    #[must_use]
    pub fn with_settings(mut self, settings: ClientSettings) -> Self {
        self.settings = Arc::new(settings);
        self
    }

    /// Names the program for the history and the audit log, on all later connections. The default is `xebec`.
    #[must_use]
    pub fn with_program_name(self, name: &'static str) -> Self {
        self.pool.set_program(name);
        self
    }

    /// Remembers the newest [epoch](xebec_transport::epoch) in a file, so that the program follows no replaced master after
    /// a restart either.
    #[must_use]
    pub fn with_epoch_file(self, path: PathBuf) -> Self {
        self.pool.epoch.keep_in(path);
        self
    }

    /// Passes the server's warnings to `hook`.
    #[must_use]
    pub fn on_warning(mut self, hook: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.on_warning = Some(Arc::new(hook));
        self
    }

    /// The servers.
    #[must_use]
    pub fn servers(&self) -> Vec<Server> {
        self.pool.servers()
    }

    /// A client with connections of its own, to one master or to any, for calls that are costly to repeat. Others
    /// give a master up when a ping is late, as it is behind a file on a slow link.
    #[must_use]
    pub fn patient(&self, only: Option<Server>) -> Self {
        Self { pool: Arc::new(self.pool.patient(only)), ..self.clone() }
    }

    /// Replaces the list of masters. An empty list changes nothing.
    pub fn set_servers(&self, servers: Vec<Server>) {
        self.pool.set_servers(servers);
    }

    /// Replaces the credentials for all later connections.
    ///
    /// # Errors
    /// The credentials are not a valid TLS configuration. The old ones stay in use.
    pub fn set_credentials(&self, credentials: &Credentials) -> Result<(), TlsError> {
        self.pool.set_credentials(credentials)
    }

    /// A connection to a reachable master for the other services (`Cluster`, `Nodes`, `Pods`).
    /// After an error on it, request a new one.
    ///
    /// # Errors
    /// No master accepts a connection before the deadline.
    pub fn channel(&self) -> BoxFuture<'_, Result<Channel, ApiError>> {
        Box::pin(async move { self.call(RetryPolicy::Always, |channel, _| async move { Ok(channel) }).await })
    }

    /// Holds a stream with one master, without a deadline, and returns the status that ends it. If that master
    /// cannot serve, later requests and streams go to the next one.
    ///
    /// # Errors
    /// No master accepts a connection before the deadline.
    pub async fn hold_stream<F>(&self, run: impl FnOnce(Channel) -> F) -> Result<tonic::Status, ApiError>
    where
        F: Future<Output = Result<Infallible, tonic::Status>>,
    {
        let (channel, connection) =
            self.call_with_connection(RetryPolicy::Always, |channel, _| async move { Ok(channel) }).await?;
        let epoch = self.pool.epoch.get();
        let status = tokio::select! {
            Err(status) = run(channel) => status,
            error = self.pool.epoch.passes(epoch) => return Ok(xebec_transport::error::to_status(&error)),
        };
        let failure = RequestFailure::from_status(&status);
        if failure.outcome == RequestOutcome::NotExecuted {
            self.pool.mark_failed(&connection, failure.broken);
        }
        Ok(status)
    }

    /// Sends a request to another service, with the same failover as all requests. After an unknown
    /// outcome it is repeated only if it is `repeatable`.
    ///
    /// # Errors
    /// As for every request.
    pub async fn call_service<T, F>(
        &self,
        repeatable: bool,
        send: impl Fn(Channel) -> F,
    ) -> Result<T, ApiError>
    where
        F: Future<Output = Result<T, tonic::Status>>,
    {
        let policy = if repeatable { RetryPolicy::Always } else { RetryPolicy::IfNotExecuted };
        self.call(policy, |channel, _| send(channel)).await
    }

    /// The server's version and resource table.
    ///
    /// # Errors
    /// As for every request.
    pub async fn discover(&self) -> Result<v1::DiscoverResponse, ApiError> {
        self.discover_with_schemas("").await
    }

    /// Like [`Client::discover`], with the schemas of one definition, such as `boats.example.com`.
    ///
    /// # Errors
    /// As for every request.
    pub fn discover_with_schemas<'a>(
        &'a self,
        definition: &'a str,
    ) -> BoxFuture<'a, Result<v1::DiscoverResponse, ApiError>> {
        Box::pin(async move {
            self.call(RetryPolicy::Always, |channel, timeout| async move {
                let request =
                    call::with_timeout(v1::DiscoverRequest { schemas_of: definition.to_owned() }, timeout);
                Ok(resources(channel).discover(request).await?.into_inner())
            })
            .await
        })
    }

    /// The object in a response. Passes warnings to the hook.
    pub(crate) fn decode_response(&self, response: v1::ObjectResponse) -> Result<Object, ApiError> {
        if let Some(hook) = &self.on_warning {
            response.warnings.iter().for_each(|warning| hook(warning));
        }
        xebec_rpc::object::decode(response.object).map_err(|error| invalid_response(&error))
    }

    /// An object of a list or a watch. One that cannot be read whole must not fail the others, so it is reported and
    /// read in part. `None` if not even its name is left.
    pub(crate) fn decode_item(&self, item: Option<v1::Object>) -> Result<Option<Object>, ApiError> {
        let Some(v1::Object { body: Some(v1::object::Body::Json(json)) }) = &item else {
            return xebec_rpc::object::decode(item).map(Some).map_err(|error| invalid_response(&error));
        };
        let error = match Object::from_json(json) {
            Ok(object) => return Ok(Some(object)),
            Err(error) => error,
        };
        let part = Object::from_json_lossy(json);
        let message = error.describe_stored(&part);
        match &self.on_warning {
            Some(hook) => hook(&message),
            None => tracing::warn!("{message}"),
        }
        Ok((!part.name().is_empty()).then_some(part))
    }
}

/// The error for an invalid response, which is a fault of the server.
fn invalid_response(error: &ApiError) -> ApiError {
    ApiError::new(Reason::InternalError, format!("invalid response from the server: {}", error.message))
}

pub(crate) fn resources(channel: Channel) -> ResourcesClient<Channel> {
    ResourcesClient::new(channel)
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES)
}
