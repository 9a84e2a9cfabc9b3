//! [`RemoteApi`]: one revision of an APIService with a Service, with its connections and its discovery.

use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::header::{ACCEPT, HOST};
use http::{Method, Request, Response};
use hyper::body::Incoming;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource_table;
use xebec_model::api_service::spec;
use xebec_model::{ConditionStatus, condition};
use xxhash_rust::xxh3::xxh3_64;

use super::availability::Availability;
use super::cached_answer::CachedAnswer;
use super::{FrontProxy, add_identity, resource_list};
use crate::outbound::{
    ConnectionPool, DEADLINE_EXCEEDED, Destination, Outbound, OutboundError, ServerTrust, ServiceReference,
    read_answer,
};
use crate::{MASTERS_GROUP, User};

/// How long a server may take to list its resources, as in Kubernetes.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// A group version that another server serves.
pub(crate) struct RemoteApi {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) service: ServiceReference,
    pub(crate) pool: Result<ConnectionPool, OutboundError>,
    /// Why the leader does not consider the server available.
    pub(crate) outage: Option<String>,
    pub(super) resource_version: String,
    group_priority: i64,
    version_priority: i64,
    discovery: CachedAnswer<Option<Vec<Value>>>,
    openapi: CachedAnswer<Option<RemoteDocument>>,
}

/// The OpenAPI 3 document of a [`RemoteApi`].
#[derive(Clone)]
pub(crate) struct RemoteDocument {
    pub(crate) json: Bytes,
    /// The hash of `json`.
    pub(crate) fingerprint: u64,
}

/// The entry of a [`RemoteApi`] in discovery. It replaces a local version of the same name.
#[derive(Clone)]
pub(crate) struct ExternalVersion {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) group_priority: i64,
    pub(crate) version_priority: i64,
    /// The resources in the form of aggregated discovery.
    pub(crate) resources: Vec<Value>,
    /// Whether the server did not answer.
    pub(crate) stale: bool,
}

impl RemoteApi {
    /// `None` for an APIService that the masters serve themselves, and for an invalid one.
    pub(super) fn from_service(object: &Object, front_proxy: Option<&FrontProxy>) -> Option<Self> {
        let service = ServiceReference::from_field(spec::SERVICE.find(object)?);
        let group = spec::GROUP.find(object)?;
        let version = spec::VERSION.find(object)?;
        if resource_table::is_reserved_version(group, version)
            || Availability::from_violations(object).is_some()
        {
            return None;
        }
        let trust = if spec::INSECURE_SKIP_TLS_VERIFY.get(object) {
            Ok(ServerTrust::insecure())
        } else {
            ServerTrust::from_ca_bundle(spec::CA_BUNDLE.text(object))
        };
        let credentials = front_proxy.map(FrontProxy::credentials).unwrap_or_default();
        let available = condition::get(object, "Available");
        Some(Self {
            group: group.to_owned(),
            version: version.to_owned(),
            pool: trust.and_then(|trust| ConnectionPool::with_tls(&service.host(), trust, &credentials)),
            service,
            outage: (!condition::STATUS.is(available, ConditionStatus::True))
                .then(|| condition::MESSAGE.find(available).unwrap_or("not checked yet").to_owned()),
            resource_version: object.resource_version().to_owned(),
            group_priority: spec::GROUP_PRIORITY_MINIMUM.find(object)?,
            version_priority: spec::VERSION_PRIORITY.find(object)?,
            discovery: CachedAnswer::default(),
            openapi: CachedAnswer::default(),
        })
    }

    /// Whether requests go to this server. The masters stand in for a metrics-server that is not available.
    pub(super) fn is_in_charge(&self) -> bool {
        let mut built_in = resource_table::metrics().iter();
        self.outage.is_none()
            || !built_in.any(|row| row.group() == self.group && row.version() == self.version)
    }

    /// `apis/GROUP/VERSION`.
    pub(crate) fn path(&self) -> String {
        format!("apis/{}/{}", self.group, self.version)
    }

    /// The server's OpenAPI 3 document, if it is up and has one.
    pub(crate) async fn openapi(&self, outbound: &Outbound) -> Option<RemoteDocument> {
        let fetch = async {
            let destination = outbound.resolve(&self.service).ok()?;
            let body =
                self.fetch(outbound, destination, &format!("/openapi/v3/{}", self.path())).await.ok()?;
            // Some clients read every document, and fail if one is broken.
            #[allow(clippy::disallowed_methods, reason = "an OpenAPI document is no Kubernetes object")]
            let is_valid = xebec_json::parse(&body).ok()?.get("openapi")?.is_string();
            is_valid.then(|| RemoteDocument { fingerprint: xxh3_64(&body), json: body })
        };
        if self.outage.is_none() { self.openapi.get(Box::pin(fetch)).await } else { None }
    }

    /// The entry in discovery. It does not wait for a server that is known to be down.
    pub(super) async fn describe(&self, outbound: &Outbound) -> ExternalVersion {
        let fetch = async {
            let list = self.probe(outbound).await.ok()?;
            Some(resource_list::aggregated(&list, &self.group, &self.version))
        };
        let resources = if self.outage.is_none() { self.discovery.get(Box::pin(fetch)).await } else { None };
        ExternalVersion {
            group: self.group.clone(),
            version: self.version.clone(),
            group_priority: self.group_priority,
            version_priority: self.version_priority,
            stale: resources.is_none(),
            resources: resources.unwrap_or_default(),
        }
    }

    /// Asks one endpoint for its `APIResourceList`.
    pub(super) async fn probe(&self, outbound: &Outbound) -> Result<Value, Availability> {
        let destination = outbound.resolve(&self.service)?;
        let path = format!("/{}", self.path());
        let body = self.fetch(outbound, destination, &path).await.map_err(|error| {
            let message = format!(
                "failing or missing response from https://{}{path}: {error}",
                self.service.authority()
            );
            Availability::failed("FailedDiscoveryCheck", message)
        })?;
        // As in Kubernetes, any successful answer shows that the server is there.
        Ok(xebec_json::parse(&body).unwrap_or_default())
    }

    pub(super) async fn fetch(
        &self,
        outbound: &Outbound,
        destination: Destination,
        path: &str,
    ) -> Result<Bytes, OutboundError> {
        let answer = async { read_answer(self.send(outbound, destination, Method::GET, path).await?).await };
        tokio::time::timeout(PROBE_TIMEOUT, answer)
            .await
            .map_err(|_| OutboundError::new(DEADLINE_EXCEEDED))?
    }

    /// Sends a request in the master's own name.
    pub(super) async fn send(
        &self,
        outbound: &Outbound,
        destination: Destination,
        method: Method,
        path: &str,
    ) -> Result<Response<Incoming>, OutboundError> {
        let request = Request::builder().method(method).uri(path);
        let request = request.header(HOST, self.service.authority()).header(ACCEPT, "application/json");
        let mut request = request.body(Body::empty()).map_err(OutboundError::from_cause)?;
        let user = User {
            name: "system:kube-aggregator".into(),
            groups: vec![MASTERS_GROUP.into()],
            ..User::default()
        };
        add_identity(request.headers_mut(), &user)?;
        let pool = self.pool.as_ref().map_err(Clone::clone)?;
        pool.send(Some(outbound), destination, request).await
    }
}
