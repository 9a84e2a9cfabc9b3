//! Keeps the routes of all Gateways from one table to the next, and compiles only the hosts that a change touches.
//!
//! What a host serves depends only on the routes that name it, and on the *wide* ones, which have a wildcard or no host
//! name. So the compiler gets just those, and its result for that host replaces the earlier one.
//!
//! All is compiled again after a change of a wide route or of another kind, and in a namespace that has reached a
//! limit, because a route's place then depends on all the others.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use xebec_apimachinery::object::NamespacedName;
use xebec_service_routes::{ListChanges, SeenObjects, ServiceCatalog};

use super::compiler::{CompiledGateways, GatewayObjects, GatewayRoutes};
use super::namespace_usage::NamespaceUsage;
use super::pod_ports::PodPorts;
use super::references::ReferenceLookup;
use super::spec::{GatewayResource, ResourceIdentity, ResourceSpec, RouteSpec};

/// An object as a cache has it: `None` if it cannot be read.
type CachedResource = Option<GatewayResource>;

/// What routes refer to.
pub struct RouteContext<'a> {
    /// All Services and slices.
    pub catalog: &'a ServiceCatalog,
    /// Those that have changed since the last update.
    pub touched_services: &'a BTreeSet<NamespacedName>,
    /// The leader's choice of ports.
    pub pod_ports: &'a PodPorts,
    /// The other objects.
    pub lookup: &'a dyn ReferenceLookup,
}

/// The routes of the last update. After a change of the pod ports or of what the lookup finds, begin with a new one.
#[derive(Default)]
pub struct ServedRoutes {
    resources: SeenObjects<CachedResource>,
    compiled: CompiledHosts,
}

#[derive(Default)]
struct CompiledHosts {
    routes: GatewayRoutes,
    /// By namespace. It only grows until all is compiled again, so it is an upper bound.
    usage: HashMap<String, NamespaceUsage>,
}

/// Why a change cannot be compiled for its hosts alone.
#[derive(Debug)]
pub enum WideChange {
    /// An object that is no route has changed.
    OtherKind,
    /// A route with a wildcard or no host name has changed, or one of its Services.
    WideRoute,
    /// A namespace has reached a limit.
    NamespaceLimit,
    /// The Gateways have other ports, because the lookup knows more than the caller yet.
    OtherPorts,
}

impl ServedRoutes {
    /// Takes the current objects of all kinds. Returns the reason if it has compiled all of them.
    pub fn update(
        &mut self,
        resources: Vec<Arc<CachedResource>>,
        context: &RouteContext<'_>,
    ) -> Option<WideChange> {
        let changes = self.resources.replace(resources);
        let resources = Vec::from_iter(self.resources.all().iter().filter_map(|it| Option::as_ref(it)));
        let wide_change = self.compiled.update_hosts(&resources, &changes, context).err();
        if wide_change.is_some() {
            let all = GatewayObjects::new(resources).compile(context.catalog, context.lookup);
            self.compiled = CompiledHosts::new(all, context.pod_ports);
        }
        wide_change
    }

    /// The result of the last update.
    #[must_use]
    pub fn latest(&self) -> &GatewayRoutes {
        &self.compiled.routes
    }
}

impl CompiledHosts {
    fn new(mut compiled: CompiledGateways<'_>, pod_ports: &PodPorts) -> Self {
        let usage =
            compiled.usage_by_namespace.drain().map(|(name, usage)| (name.to_owned(), usage)).collect();
        Self { routes: compiled.into_routes(pod_ports), usage }
    }

    /// After an error, the result is not to be used.
    fn update_hosts(
        &mut self,
        resources: &[&GatewayResource],
        changes: &ListChanges<CachedResource>,
        context: &RouteContext<'_>,
    ) -> Result<(), WideChange> {
        let changed = Vec::from_iter(changes.all().flatten());
        let changed_routes: Option<Vec<_>> = changed.iter().map(|resource| as_route(resource)).collect();
        let mut touched = changed_routes.ok_or(WideChange::OtherKind)?;
        touched.extend(users_of(context.touched_services, resources));
        if touched.is_empty() {
            return Ok(());
        }
        if touched.iter().any(|(_, spec)| spec.is_wide()) {
            return Err(WideChange::WideRoute);
        }
        let hosts: HashSet<&str> =
            touched.iter().flat_map(|(_, spec)| &spec.hostnames).map(String::as_str).collect();
        let may_serve_hosts = |resource: &&GatewayResource| {
            as_route(resource).is_none_or(|(_, spec)| {
                spec.is_wide() || spec.hostnames.iter().any(|name| hosts.contains(name.as_str()))
            })
        };
        let involved = Vec::from_iter(resources.iter().copied().filter(may_serve_hosts));
        let objects = GatewayObjects::new(involved.iter().copied());
        let part = Self::new(objects.compile(context.catalog, context.lookup), context.pod_ports);
        let replaced = involved.iter().chain(&changed).filter_map(|resource| as_route(resource));
        self.merge(part, &hosts, &Vec::from_iter(replaced.map(|(route, _)| route)))
    }

    /// Takes `hosts` from `part`, in which the routes `replaced` were compiled, unless they are gone.
    fn merge(
        &mut self,
        part: Self,
        hosts: &HashSet<&str>,
        replaced: &[&ResourceIdentity],
    ) -> Result<(), WideChange> {
        for (namespace, usage) in part.usage {
            self.usage.entry(namespace).or_default().add(&usage);
        }
        if replaced
            .iter()
            .filter_map(|route| self.usage.get(&route.namespace))
            .any(NamespaceUsage::is_exhausted)
        {
            return Err(WideChange::NamespaceLimit);
        }
        if !self.routes.ports.keys().eq(part.routes.ports.keys()) {
            return Err(WideChange::OtherPorts);
        }
        for (own, source) in self.routes.ports.values_mut().zip(part.routes.ports.values()) {
            own.copy_hosts(source, hosts);
        }
        let names = Vec::from_iter(replaced.iter().map(|route| route.kind_and_name()));
        let owners: HashSet<(&String, &String)> =
            replaced.iter().map(|route| &route.namespace).zip(&names).collect();
        self.routes.backends.retain(|backend| !owners.contains(&(&backend.namespace, &backend.ingress)));
        self.routes.backends.extend(part.routes.backends);
        Ok(())
    }
}

fn as_route(resource: &GatewayResource) -> Option<(&ResourceIdentity, &RouteSpec)> {
    match &resource.spec {
        ResourceSpec::Route(spec) => Some((&resource.identity, spec)),
        _ => None,
    }
}

/// The routes that name one of these Services.
fn users_of<'a>(
    services: &BTreeSet<NamespacedName>,
    resources: &[&'a GatewayResource],
) -> Vec<(&'a ResourceIdentity, &'a RouteSpec)> {
    if services.is_empty() {
        return Vec::new();
    }
    let names: HashSet<(&str, &str)> =
        services.iter().map(|(namespace, name)| (&**namespace, &**name)).collect();
    let routes = resources.iter().filter_map(|resource| as_route(resource));
    routes.filter(|(route, spec)| spec.service_names(route).any(|name| names.contains(&name))).collect()
}
