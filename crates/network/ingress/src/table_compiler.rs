//! Builds each table from the caches, and from the parts of the previous table that no change has touched.
//!
//! The rules of Ingresses refer to each other across hosts, so they are built together, when an Ingress or something
//! that one names has changed. The routes of Gateways are [updated by host](ServedRoutes).

use std::sync::Arc;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_client::{Cache, CacheGroup, CacheSelection, Client};
use xebec_ingress_routes::gateway::{
    BUNDLE_KEY, PodPorts, ReferenceLookup, RouteContext, ServedRoutes, bundle_copy_name,
};
use xebec_ingress_routes::{
    HOST_OWNERS, HostOwners, IngressSources, IngressTable, build_ingress_table, trim_ingress,
};
use xebec_model::tls_secret::TLS_SECRET_TYPE;
use xebec_service_routes::trimming::{trim_service, trim_slice};
use xebec_service_routes::{SeenObjects, ServiceCatalog};

use crate::certificates::trim_secret;
use crate::gateway_watch::GatewayWatch;
use crate::leader_inputs::{ConfigMapData, LeaderInputs};

/// The objects that the table is built from.
pub(crate) struct IngressCaches {
    ingresses: Arc<Cache>,
    classes: Arc<Cache>,
    services: Arc<Cache>,
    slices: Arc<Cache>,
    pub(crate) secrets: Arc<Cache>,
    pub(crate) inputs: LeaderInputs,
}

impl IngressCaches {
    pub(crate) fn start(group: &mut CacheGroup, client: &Client) -> Self {
        let field_selector = format!("type={TLS_SECRET_TYPE}");
        let secrets = CacheSelection { field_selector, ..CacheSelection::all(("", "secrets")) };
        let mut watch = |resource: (&'static str, &'static str), trim: fn(Object) -> Object| {
            group.start_with(client, CacheSelection::all(resource), trim)
        };
        Self {
            ingresses: watch(("networking.k8s.io", "ingresses"), trim_ingress),
            classes: watch(("networking.k8s.io", "ingressclasses"), |class| class),
            services: watch(("", "services"), trim_service),
            slices: watch(("discovery.k8s.io", "endpointslices"), trim_slice),
            secrets: group.start_with(client, secrets, trim_secret),
            inputs: LeaderInputs::start(group, client),
        }
    }
}

/// What the previous table was built from, and its parts.
#[derive(Default)]
pub(crate) struct TableCompiler {
    catalog: ServiceCatalog,
    ingresses: SeenObjects<Object>,
    classes: SeenObjects<Object>,
    secrets: SeenObjects<Object>,
    /// Sorted. No route depends on what a Secret holds.
    secret_names: Vec<NamespacedName>,
    host_owners: Option<Arc<str>>,
    namespaces: SeenObjects<Object>,
    gateway_inputs: SeenObjects<ConfigMapData>,
    pod_ports: Option<PodPorts>,
    ingress_rules: IngressTable,
    gateway_routes: ServedRoutes,
}

impl TableCompiler {
    pub(crate) fn compile(&mut self, caches: &IngressCaches, gateways: &GatewayWatch) -> IngressTable {
        let services = self.catalog.update(caches.services.list(), caches.slices.list());
        let has_other_secrets = self.update_secret_names(caches.secrets.list());

        let has_other_ingresses = self.update_ingress_sources(caches);
        let has_other_backends = services.has_changed_service
            || services.touched.iter().any(|service| self.ingress_rules.uses_endpoints_of(service));
        if has_other_ingresses || has_other_backends || has_other_secrets {
            self.ingress_rules = self.build_ingress_rules();
        }
        let mut table = self.ingress_rules.clone();
        caches.inputs.add_to(&mut table);

        let namespaces = self.namespaces.replace(gateways.namespaces());
        let inputs = self.gateway_inputs.replace(caches.inputs.for_gateways());
        if has_other_secrets || !namespaces.is_empty() || !inputs.is_empty() {
            self.pod_ports = caches.inputs.pod_ports();
            self.gateway_routes = ServedRoutes::default();
        }
        if let Some(pod_ports) = &self.pod_ports {
            let lookup =
                CachedReferences { secret_names: &self.secret_names, inputs: &caches.inputs, gateways };
            let context = RouteContext {
                catalog: &self.catalog,
                touched_services: &services.touched,
                pod_ports,
                lookup: &lookup,
            };
            if let Some(reason) = self.gateway_routes.update(gateways.resources(), &context) {
                tracing::debug!(?reason, "compiled the routes of all Gateways");
            }
            self.gateway_routes.latest().add_to(&mut table);
        }
        table
    }

    /// Returns whether a Secret has come or gone.
    fn update_secret_names(&mut self, secrets: Vec<Arc<Object>>) -> bool {
        if self.secrets.replace(secrets).is_empty() {
            return false;
        }
        let name = |secret: &Arc<Object>| (secret.namespace().to_owned(), secret.name().to_owned());
        let names = Vec::from_iter(self.secrets.all().iter().map(name));
        debug_assert!(names.is_sorted(), "a cache lists by namespace and name");
        let earlier = std::mem::replace(&mut self.secret_names, names);
        earlier != self.secret_names
    }

    /// Returns whether an Ingress, a class or the owner of a host has changed.
    fn update_ingress_sources(&mut self, caches: &IngressCaches) -> bool {
        let ingresses = self.ingresses.replace(caches.ingresses.list());
        let classes = self.classes.replace(caches.classes.list());
        let earlier_owners =
            std::mem::replace(&mut self.host_owners, caches.inputs.text(HOST_OWNERS, HOST_OWNERS));
        !ingresses.is_empty() || !classes.is_empty() || earlier_owners != self.host_owners
    }

    fn build_ingress_rules(&self) -> IngressTable {
        tracing::debug!(ingresses = self.ingresses.all().len(), "building the rules of all Ingresses");
        let owners: Option<HostOwners> =
            self.host_owners.as_ref().and_then(|text| serde_json::from_str(text).ok());
        let mut table = build_ingress_table(&IngressSources {
            ingresses: self.ingresses.all(),
            classes: self.classes.all(),
            services: &self.catalog,
            secrets: &self.secret_names,
            owners: &owners.unwrap_or_default(),
        });
        // The leader reports them.
        table.problems = Vec::new();
        table
    }
}

/// What Gateways and their routes refer to, other than Services.
struct CachedReferences<'a> {
    secret_names: &'a [NamespacedName],
    inputs: &'a LeaderInputs,
    gateways: &'a GatewayWatch,
}

impl ReferenceLookup for CachedReferences<'_> {
    /// Checks only that the Secret exists. If it is unusable, the handshakes of its listener fail.
    fn certificate_problem(&self, secret: &NamespacedName) -> Option<String> {
        self.secret_names.binary_search(secret).is_err().then(|| "not found".to_owned())
    }

    fn ca_bundle(&self, config_map: &NamespacedName) -> Option<Arc<str>> {
        self.inputs.text(&bundle_copy_name(config_map), BUNDLE_KEY)
    }

    fn namespace(&self, name: &str) -> Option<Object> {
        self.gateways.namespace(name)
    }
}
