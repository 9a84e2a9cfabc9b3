//! [`RemoteApi`]: one revision of an APIService with a Service, with its connections and its discovery.

use std::time::Duration;

use axum::body::Body;
use http::Request;
use http::header::{ACCEPT, HOST};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;
use xebec_api::object::Object;
use xebec_api::pod::condition;
use xebec_kinds::resource_table;

use super::availability::Availability;
use super::{FrontProxy, add_identity, resource_list};
use crate::outbound::{
    ConnectionPool, DEADLINE_EXCEEDED, Destination, OutboundError, ServerTrust, ServiceReference, read_answer,
};
use crate::rest::ExternalVersion;
use crate::{ApiServer, MASTERS_GROUP, User};

/// How long a server may take to list its resources, as in Kubernetes.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// How long discovery reuses that list, or the failure to get it.
const DISCOVERY_LIFETIME: Duration = Duration::from_secs(10);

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
    /// Locked during a probe, so that concurrent requests share it.
    discovery: Mutex<Option<CachedDiscovery>>,
}

struct CachedDiscovery {
    fetched_at: Instant,
    resources: Option<Vec<Value>>,
}

impl RemoteApi {
    /// `None` for an APIService that the masters serve themselves, and for an invalid one.
    pub(super) fn from_service(object: &Object, front_proxy: Option<&FrontProxy>) -> Option<Self> {
        let spec = object.get(&["spec"]).filter(|spec| spec["service"].is_object())?;
        let (group, version) = (spec["group"].as_str()?, spec["version"].as_str()?);
        if resource_table::is_reserved_version(group, version)
            || Availability::from_violations(object).is_some()
        {
            return None;
        }
        let service = ServiceReference::from_field(&spec["service"]);
        let trust = if spec["insecureSkipTLSVerify"] == true {
            Ok(ServerTrust::insecure())
        } else {
            ServerTrust::from_ca_bundle(object.text(&["spec", "caBundle"]))
        };
        let credentials = front_proxy.map(FrontProxy::credentials).unwrap_or_default();
        let available = condition(object, "Available").unwrap_or(&Value::Null);
        Some(Self {
            group: group.to_owned(),
            version: version.to_owned(),
            pool: trust.and_then(|trust| ConnectionPool::with_tls(&service.host(), trust, &credentials)),
            service,
            outage: (available["status"] != "True")
                .then(|| available["message"].as_str().unwrap_or("not checked yet").to_owned()),
            resource_version: object.resource_version().to_owned(),
            group_priority: spec["groupPriorityMinimum"].as_i64()?,
            version_priority: spec["versionPriority"].as_i64()?,
            discovery: Mutex::default(),
        })
    }

    /// Whether requests go to this server. The masters stand in for a metrics-server that is not available.
    pub(super) fn is_in_charge(&self) -> bool {
        let mut built_in = resource_table::metrics().iter();
        self.outage.is_none()
            || !built_in.any(|row| row.group() == self.group && row.version() == self.version)
    }

    /// The entry in discovery. It does not wait for a server that is known to be down.
    pub(super) async fn describe(&self, server: &ApiServer) -> ExternalVersion {
        let mut cached = self.discovery.lock().await;
        let is_expired =
            cached.as_ref().is_none_or(|cached| cached.fetched_at.elapsed() >= DISCOVERY_LIFETIME);
        if is_expired && self.outage.is_none() {
            let list = self.probe(server).await.ok();
            let resources = list.map(|list| resource_list::aggregated(&list, &self.group, &self.version));
            *cached = Some(CachedDiscovery { fetched_at: Instant::now(), resources });
        }
        let resources = cached.as_ref().and_then(|cached| cached.resources.clone());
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
    pub(super) async fn probe(&self, server: &ApiServer) -> Result<Value, Availability> {
        let destination = self.service.resolve(&server.state(), rand::random())?;
        let path = format!("/apis/{}/{}", self.group, self.version);
        let answer = tokio::time::timeout(PROBE_TIMEOUT, self.fetch(server, destination, &path)).await;
        let answer = answer.unwrap_or_else(|_| Err(OutboundError::new(DEADLINE_EXCEEDED)));
        answer.map_err(|error| {
            let message = format!(
                "failing or missing response from https://{}{path}: {error}",
                self.service.authority()
            );
            Availability::failed("FailedDiscoveryCheck", message)
        })
    }

    async fn fetch(
        &self,
        server: &ApiServer,
        destination: Destination,
        path: &str,
    ) -> Result<Value, OutboundError> {
        let request =
            Request::get(path).header(HOST, self.service.authority()).header(ACCEPT, "application/json");
        let mut request = request.body(Body::empty()).map_err(OutboundError::from_cause)?;
        let user = User {
            name: "system:kube-aggregator".into(),
            groups: vec![MASTERS_GROUP.into()],
            ..User::default()
        };
        add_identity(request.headers_mut(), &user)?;
        let pool = self.pool.as_ref().map_err(Clone::clone)?;
        let body = read_answer(pool.send(server, destination, request).await?).await?;
        // As in Kubernetes, any successful answer shows that the server is there.
        Ok(serde_json::from_slice(&body).unwrap_or_default())
    }
}
