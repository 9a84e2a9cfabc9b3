//! [`RemoteContent`]: deletes what one aggregated API has in one namespace.
//!
//! Another server does not check the leader's term, so it would also obey a former leader. Each deletion
//! therefore first checks, behind a read barrier, that the name still belongs to the terminating namespace.

use std::time::Duration;

use bytes::Bytes;
use http::{Method, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::remaining_content::RemainingContent;
use xebec_model::list::ITEMS;

use super::RemoteApi;
use crate::Store;
use crate::outbound::{DEADLINE_EXCEEDED, Outbound, OutboundError, read_answer};
use crate::store::lookup;

/// The time for all kinds of one API in one namespace. The next sweep deletes the rest.
const SWEEP_TIMEOUT: Duration = Duration::from_secs(30);
/// The number of failed kinds that a namespace's condition names.
const MAX_FAILURES: usize = 16;
const ESCAPED_IN_NAMES: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// A namespace, as distinct from a later one of the same name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NamespaceId {
    name: String,
    uid: String,
}

impl NamespaceId {
    pub(super) fn new(namespace: &Object) -> Self {
        Self { name: namespace.name().to_owned(), uid: namespace.uid().to_owned() }
    }

    pub(super) fn is_terminating(&self, store: &dyn Store) -> bool {
        lookup::find(&store.state(), "namespaces", "", &self.name)
            .is_some_and(|stored| stored.uid() == self.uid && stored.is_terminating())
    }
}

/// How a server answers a delete.
#[derive(PartialEq, Eq)]
enum DeleteAnswer {
    Accepted,
    /// It does not know the path or the method.
    Unsupported,
}

/// The objects of one API in one namespace.
pub(super) struct RemoteContent<'a> {
    pub(super) store: &'a dyn Store,
    pub(super) outbound: &'a Outbound,
    pub(super) remote: &'a RemoteApi,
    pub(super) namespace: &'a NamespaceId,
}

impl RemoteContent<'_> {
    /// Deletes the objects of these kinds, and adds to `remaining` what stays or fails.
    pub(super) async fn delete_all(&self, plurals: &[String], remaining: &mut RemainingContent) {
        let group = &self.remote.group;
        let deadline = tokio::time::Instant::now() + SWEEP_TIMEOUT;
        for plural in plurals {
            let outcome = tokio::time::timeout_at(deadline, self.delete_kind(plural)).await;
            match outcome.unwrap_or_else(|_| Err(OutboundError::new(DEADLINE_EXCEEDED))) {
                Ok(left) => left.iter().for_each(|object| remaining.count(group, plural, object)),
                Err(_) if remaining.failures.len() >= MAX_FAILURES => return,
                Err(error) => {
                    remaining.failures.insert(format!("{plural}.{group}: {error}"));
                }
            }
        }
    }

    /// Returns the objects that stay. A server without `deletecollection` gets a request for each object.
    async fn delete_kind(&self, plural: &str) -> Result<Vec<Object>, OutboundError> {
        let collection =
            child_path(&format!("/{}/namespaces/{}", self.remote.path(), self.namespace.name), plural)?;
        if self.delete(&collection).await? == DeleteAnswer::Unsupported {
            for object in self.list(&collection).await? {
                if !object.is_terminating() {
                    self.delete(&child_path(&collection, object.name())?).await?;
                }
            }
        }
        self.list(&collection).await
    }

    async fn delete(&self, path: &str) -> Result<DeleteAnswer, OutboundError> {
        self.store.barrier().await.map_err(ApiError::from)?;
        if !self.namespace.is_terminating(self.store) {
            return Err(OutboundError::new("the namespace is gone"));
        }
        let body = self.call(Method::DELETE, &format!("{path}?propagationPolicy=Background")).await?;
        Ok(if body.is_some() { DeleteAnswer::Accepted } else { DeleteAnswer::Unsupported })
    }

    async fn list(&self, collection: &str) -> Result<Vec<Object>, OutboundError> {
        let Some(body) = self.call(Method::GET, collection).await? else { return Ok(Vec::new()) };
        let answer = Object::from_json(&body).map_err(OutboundError::from_cause)?;
        Ok(ITEMS.get(&answer).filter_map(Value::as_object).cloned().map(Object::from_map).collect())
    }

    /// As in Kubernetes, an unknown path or method is no failure. It yields `None`.
    async fn call(&self, method: Method, path: &str) -> Result<Option<Bytes>, OutboundError> {
        let destination = self.outbound.resolve(&self.remote.service).map_err(OutboundError::from_cause)?;
        let response = Box::pin(self.remote.send(self.outbound, destination, method, path)).await?;
        if matches!(response.status(), StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED) {
            return Ok(None);
        }
        read_answer(response).await.map(Some)
    }
}

/// Appends a name from the remote server, which must not lead out of the namespace.
fn child_path(parent: &str, child: &str) -> Result<String, OutboundError> {
    name::path_segment(child).map_err(|rule| OutboundError::new(format!("a name {rule}")))?;
    Ok(format!("{parent}/{}", utf8_percent_encode(child, ESCAPED_IN_NAMES)))
}
