//! Watches a collection: a stream of the changes after a revision, from one master. The stream ends
//! with its connection. To miss nothing, open another one at the last revision, or use a
//! [`crate::Cache`].

use futures::future::BoxFuture;
use tonic::{Request, Streaming};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_rpc::v1::watch_event::Type;
use xebec_rpc::v1::{Encoding, WatchEvent, WatchRequest};

use crate::client::{Client, resources};
use crate::failover::call::RetryPolicy;
use crate::failover::master_link::PooledConnection;
use crate::failover::request_failure::{RequestFailure, RequestOutcome};
use crate::target;
use xebec_model::ResourceName;

/// Selectors and start of a watch.
#[derive(Clone, Debug, Default)]
pub struct WatchParams {
    /// A label selector such as `app=web`.
    pub label_selector: String,
    /// A field selector such as `spec.nodeName=n1`.
    pub field_selector: String,
    /// As for a list. The master may also leave out the changes of other fields.
    pub fields: Vec<String>,
    /// Watches the changes after this revision. `""` sends all existing objects as `Added` first.
    pub resource_version: String,
    /// The duration of the watch; 0 for no limit.
    pub timeout_seconds: u32,
}

/// A change.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// The object was created, or now matches the selectors.
    Added(Object),
    /// The object changed.
    Modified(Object),
    /// The object was deleted, or no longer matches. This is its last state.
    Deleted(Object),
    /// Nothing else changed up to the revision that comes with it.
    Bookmark,
}

/// The changes in order.
pub struct WatchStream {
    events: Streaming<WatchEvent>,
    connection: PooledConnection,
    client: Client,
    /// The newest epoch that the client knew when the watch opened.
    epoch: u64,
}

impl Client {
    /// Opens a watch. The namespace `""` means all.
    ///
    /// # Errors
    /// `Expired` if the revision was compacted: list again. Otherwise as for every request.
    pub async fn watch(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        params: &WatchParams,
    ) -> Result<WatchStream, ApiError> {
        let message = WatchRequest {
            target: Some(target::new(&resource.into(), namespace, "", "")),
            encoding: Encoding::Json.into(),
            label_selector: params.label_selector.clone(),
            field_selector: params.field_selector.clone(),
            resource_version: params.resource_version.clone(),
            fields: params.fields.clone(),
            allow_bookmarks: true,
            timeout_seconds: params.timeout_seconds,
        };
        self.open_watch(message).await
    }

    /// Boxed, so that it is not compiled again for each type of cache.
    fn open_watch(&self, message: WatchRequest) -> BoxFuture<'_, Result<WatchStream, ApiError>> {
        Box::pin(async move {
            let open = |channel, _| {
                // The timeout of an attempt covers the response headers, not the stream.
                let request = Request::new(message.clone());
                async move { Ok(resources(channel).watch(request).await?.into_inner()) }
            };
            let (events, connection) = self.call_with_connection(RetryPolicy::Always, open).await?;
            Ok(WatchStream { events, connection, client: self.clone(), epoch: self.pool.epoch.get() })
        })
    }
}

impl WatchStream {
    /// The next change and its revision. `None` if the server closed the stream, as it does after
    /// the requested duration.
    ///
    /// # Errors
    /// The connection broke, or `Expired`.
    pub async fn next(&mut self) -> Result<Option<(Event, String)>, ApiError> {
        let message = tokio::select! {
            biased;
            error = self.client.pool.epoch.passes(self.epoch) => return Err(error),
            message = self.events.message() => message,
        };
        match message {
            Ok(None) => Ok(None),
            Ok(Some(event)) => decode_event(&self.client, event).map(Some),
            Err(status) => {
                let failure = RequestFailure::from_status(&status);
                if failure.broken {
                    self.client.pool.mark_failed(&self.connection, true);
                } else if failure.outcome == RequestOutcome::NotExecuted {
                    // The master cannot serve watches at the moment.
                    self.abandon_master();
                }
                Err(failure.error)
            }
        }
    }

    /// Makes later requests use the next master. With a single address, drops the connection
    /// instead, as a load balancer may lead a new one to another master.
    pub(crate) fn abandon_master(&self) {
        let is_only_address = self.client.pool.servers().len() == 1;
        self.client.pool.mark_failed(&self.connection, is_only_address);
    }
}

fn decode_event(client: &Client, event: WatchEvent) -> Result<(Event, String), ApiError> {
    let kind = event.r#type();
    let revision = event.resource_version;
    if kind == Type::Bookmark {
        client.pool.ping_pace.set_seconds(event.ping_seconds);
        return Ok((Event::Bookmark, revision));
    }
    let Some(object) = client.decode_item(event.object)? else { return Ok((Event::Bookmark, revision)) };
    let event = match kind {
        Type::Added => Event::Added(object),
        Type::Modified => Event::Modified(object),
        Type::Deleted => Event::Deleted(object),
        Type::Unspecified | Type::Bookmark => {
            return Err(ApiError::new(Reason::InternalError, "the server sent an event without a type"));
        }
    };
    Ok((event, revision))
}
