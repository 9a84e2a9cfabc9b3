//! Runs the steps of the compiler. Each takes its objects by age, so that the oldest wins a conflict.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use xebec_model::well_known::GATEWAY_GROUP;
use xebec_service_routes::ServiceCatalog;

use super::attachment::RouteAttachment;
use super::backend_policies::BackendPolicies;
use super::host_map::HostMap;
use super::namespace_usage::NamespaceUsage;
use super::parents::CompiledGateway;
use super::pod_ports::{PodPorts, PortRequest};
use super::port_routes::GatewayPort;
use super::references::{GatewayProblem, ReferenceLookup, ReferenceResolver};
use super::rule_compiler::{CompiledRules, RuleCompiler};
use super::spec::{
    ClassSpec, GATEWAY_CONTROLLER, GatewayKind, GatewayResource, GatewaySpec, GrantSpec, ListenerSetSpec,
    ObjectReference, PolicySpec, ResourceIdentity, ResourceSpec, RouteSpec,
};
use crate::service_index::ServiceIndex;
use crate::{IngressBackend, IngressTable};

type Specs<'a, S> = Vec<(&'a ResourceIdentity, &'a S)>;

/// The objects of the Gateway API, by kind and age.
#[derive(Default)]
pub struct GatewayObjects<'a> {
    /// The classes of this controller, by name.
    classes: HashMap<&'a str, &'a ClassSpec>,
    gateways: Specs<'a, GatewaySpec>,
    sets: Specs<'a, ListenerSetSpec>,
    routes: Specs<'a, RouteSpec>,
    grants: Specs<'a, GrantSpec>,
    policies: Specs<'a, PolicySpec>,
}

impl<'a> GatewayObjects<'a> {
    /// Sorts objects of all kinds.
    pub fn new(resources: impl IntoIterator<Item = &'a GatewayResource>) -> Self {
        let mut objects = Self::default();
        let mut resources = Vec::from_iter(resources);
        // The stable sort is quick on names that are in order already.
        resources.sort_by_key(|resource| &resource.identity);
        for GatewayResource { identity, spec } in resources {
            match spec {
                ResourceSpec::Class(spec) if spec.controller_name == GATEWAY_CONTROLLER => {
                    objects.classes.insert(&identity.name, spec);
                }
                ResourceSpec::Class(_) => {}
                ResourceSpec::Gateway(spec) => objects.gateways.push((identity, spec)),
                ResourceSpec::ListenerSet(spec) => objects.sets.push((identity, spec)),
                ResourceSpec::Route(spec) => objects.routes.push((identity, spec)),
                ResourceSpec::Grant(spec) => objects.grants.push((identity, spec)),
                ResourceSpec::Policy(spec) => objects.policies.push((identity, spec)),
            }
        }
        objects
    }

    /// The namespace and name of each Service that routes and policies may name.
    #[must_use]
    pub fn service_names(&self) -> BTreeSet<(&'a str, &'a str)> {
        let mut names = BTreeSet::new();
        for &(route, spec) in &self.routes {
            names.extend(spec.service_names(route));
        }
        for &(policy, spec) in &self.policies {
            names.extend(spec.target_refs.iter().map(|it| it.target(policy)));
        }
        names
    }

    /// Compiles the Gateways of this controller's classes. The statuses do not depend on the slices.
    pub fn compile(
        &self,
        services: &'a ServiceCatalog,
        lookup: &'a dyn ReferenceLookup,
    ) -> CompiledGateways<'a> {
        let mut compiled = CompiledGateways::default();
        let references = ReferenceResolver::new(lookup, &self.grants);
        for &(identity, spec) in &self.gateways {
            if let Some(class) = self.classes.get(spec.gateway_class_name.as_str()) {
                compiled.gateways.push(CompiledGateway::new(identity, spec, class, &references));
                compiled.index_last_parent(identity, compiled.gateways.len() - 1);
            }
        }
        if compiled.gateways.is_empty() {
            return compiled;
        }
        for &(identity, spec) in &self.sets {
            if spec.parent_ref.is(GatewayKind::Gateway)
                && let Some(ParentIndex { gateway, .. }) = compiled.find_parent(identity, &spec.parent_ref)
            {
                compiled.gateways[gateway].add_set(identity, spec, &references);
                compiled.index_last_parent(identity, gateway);
            }
        }
        let mut services = ServiceIndex::new(services);
        for (identity, spec) in &self.policies {
            compiled.policies.add(identity, spec, &references, &mut services);
        }
        for (identity, spec) in &self.routes {
            compiled.add_route(identity, spec, &references, &mut services);
        }
        compiled
    }
}

/// The served Gateways, with all that is attached to them.
#[derive(Default)]
pub struct CompiledGateways<'a> {
    pub(super) gateways: Vec<CompiledGateway<'a>>,
    pub(super) routes: Vec<CompiledRoute<'a>>,
    pub(super) policies: BackendPolicies<'a>,
    backends: Vec<Arc<IngressBackend>>,
    parents: HashMap<ParentKey<'a>, ParentIndex>,
    pub(super) usage_by_namespace: HashMap<&'a str, NamespaceUsage>,
}

/// How a reference names a Gateway or a ListenerSet.
#[derive(PartialEq, Eq, Hash)]
struct ParentKey<'a> {
    kind: &'a str,
    namespace: &'a str,
    name: &'a str,
}

/// Where a parent is: at `gateways[gateway].parents[parent]`.
#[derive(Clone, Copy)]
struct ParentIndex {
    gateway: usize,
    parent: usize,
}

pub(super) struct CompiledRoute<'a> {
    pub(super) identity: &'a ResourceIdentity,
    pub(super) rules: CompiledRules<'a>,
    pub(super) parents: Vec<ParentOutcome<'a>>,
}

/// What became of a route's reference to a served parent.
pub(super) struct ParentOutcome<'a> {
    pub(super) reference: &'a ObjectReference,
    /// The index of the Gateway to which the route is attached, or why it is not.
    pub(super) gateway: Result<usize, GatewayProblem>,
}

impl<'a> CompiledGateways<'a> {
    fn index_last_parent(&mut self, identity: &'a ResourceIdentity, gateway: usize) {
        let key =
            ParentKey { kind: identity.kind.name(), namespace: &identity.namespace, name: &identity.name };
        let parent = self.gateways[gateway].parents.len() - 1;
        self.parents.insert(key, ParentIndex { gateway, parent });
    }

    fn find_parent(&self, from: &ResourceIdentity, reference: &ObjectReference) -> Option<ParentIndex> {
        if reference.group != GATEWAY_GROUP {
            return None;
        }
        let (namespace, name) = reference.target(from);
        self.parents.get(&ParentKey { kind: &reference.kind, namespace, name }).copied()
    }

    fn add_route(
        &mut self,
        route: &'a ResourceIdentity,
        spec: &'a RouteSpec,
        references: &ReferenceResolver<'a>,
        services: &mut ServiceIndex<'a>,
    ) {
        let served: Vec<_> =
            spec.parent_refs.iter().filter_map(|it| Some((it, self.find_parent(route, it)?))).collect();
        if served.is_empty() {
            return;
        }
        let usage = self.usage_by_namespace.entry(&route.namespace).or_default();
        let compiler = RuleCompiler {
            route,
            references,
            policies: &self.policies,
            services,
            patterns: &mut usage.patterns,
            output: CompiledRules::default(),
        };
        let mut rules = compiler.compile(&spec.rules);
        let matches = std::mem::take(&mut rules.matches);
        let backends = std::mem::take(&mut rules.backends);
        let mut attachment = RouteAttachment {
            route,
            hostnames: &spec.hostnames,
            matches: &matches,
            references,
            usage,
            attached: BTreeSet::new(),
        };
        let mut parents = Vec::with_capacity(served.len());
        for (reference, ParentIndex { gateway, parent }) in served {
            let attached = attachment.attach(reference, &mut self.gateways[gateway].parents[parent]);
            parents.push(ParentOutcome { reference, gateway: attached.map(|()| gateway) });
        }
        if !attachment.attached.is_empty() {
            self.backends.extend(backends);
        }
        self.routes.push(CompiledRoute { identity: route, rules, parents });
    }

    /// Gives each port of a Gateway a port of the pods. `shared` is `NAMESPACE/NAME` of the Gateway that uses those
    /// of the Ingresses.
    #[must_use]
    pub fn assign_ports(&self, held: &PodPorts, shared: Option<&str>) -> PodPorts {
        let requests = self.gateways.iter().filter(|it| it.refusal.is_none()).flat_map(|it| {
            let ResourceIdentity { namespace, name, uid, .. } = it.identity;
            let is_shared = shared.and_then(|text| text.trim().split_once('/')) == Some((namespace, name))
                && it.spec.can_share_ports();
            it.ports.iter().map(move |(port, used)| PortRequest {
                uid,
                namespace: used.namespace,
                number: port.number,
                protocol: used.protocol,
                is_shared,
            })
        });
        held.reassign(requests.collect())
    }

    /// What the ingress serves on these ports.
    #[must_use]
    pub fn into_routes(self, pod_ports: &PodPorts) -> GatewayRoutes {
        let mut ports = BTreeMap::new();
        for gateway in self.gateways.into_iter().filter(|it| it.refusal.is_none()) {
            for listener in
                gateway.parents.into_iter().flat_map(|it| it.listeners).filter(|it| it.conflict.is_none())
            {
                let pod_port = listener.port().and_then(|port| pod_ports.find(&gateway.identity.uid, port));
                let Some((pod_port, mut routes)) = pod_port.zip(listener.routes) else { continue };
                routes.sort();
                let port = ports.entry(pod_port).or_insert_with(|| GatewayPort {
                    protocol: routes.protocol.of_port(),
                    client_certificate: gateway.client_certificate.clone(),
                    listeners: HostMap::default(),
                });
                port.listeners.entry(&listener.spec.hostname).or_insert(routes);
            }
        }
        GatewayRoutes { ports, backends: self.backends }
    }
}

/// The Gateways' part of a table.
#[derive(Default)]
pub struct GatewayRoutes {
    pub(super) ports: BTreeMap<u16, GatewayPort>,
    pub(super) backends: Vec<Arc<IngressBackend>>,
}

impl GatewayRoutes {
    /// Adds them to the table of the Ingresses.
    pub fn add_to(&self, table: &mut IngressTable) {
        table.gateway_ports.clone_from(&self.ports);
        table.backends.extend_from_slice(&self.backends);
    }
}
