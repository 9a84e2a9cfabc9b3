//! [`HostClaims`]: which namespace has which host name.
//!
//! A host belongs to the namespace of the oldest Ingress or route that names it, whatever their class or Gateway. If
//! none names it, it belongs to that of the oldest one whose names overlap with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{ANNOTATIONS, CREATION_TIMESTAMP};
use xebec_model::{ingress, ingress_rule, ingress_tls};
use xebec_state::State;

use super::allowance::NamespaceAllowance;
use super::host_pattern::{ALL_HOSTS, HostPattern, WildcardBreadth};
use super::reach::ReachingField;
use super::route_hosts::{GatewayListeners, PARENTS, RouteSpec};
use crate::DecodedObjects;

/// The resources whose objects name hosts.
pub(super) const HOST_USERS: [&str; 4] = [
    "networking.k8s.io/ingresses",
    "gateway.networking.k8s.io/httproutes",
    "gateway.networking.k8s.io/grpcroutes",
    "gateway.networking.k8s.io/tlsroutes",
];

const SERVER_ALIAS: &str = "nginx.ingress.kubernetes.io/server-alias";

/// Hosts, each with a field that names it.
type NamedHosts = BTreeMap<HostPattern, String>;

/// What is kept of an Ingress or a route.
struct HostUser {
    namespace: String,
    created: Option<Timestamp>,
    hosts: HostSource,
}

enum HostSource {
    Ingress(NamedHosts),
    /// Its hosts may be those of its listeners.
    Route(RouteSpec),
}

impl HostUser {
    fn from_object(object: &Object) -> Self {
        let hosts = if object.kind() == ingress::KIND.name {
            HostSource::Ingress(ingress_hosts(object))
        } else {
            HostSource::Route(RouteSpec::from_route(object))
        };
        Self { namespace: object.namespace().to_owned(), created: CREATION_TIMESTAMP.find(object), hosts }
    }

    fn hosts(&self, state: &State, listeners: &GatewayListeners) -> NamedHosts {
        match &self.hosts {
            HostSource::Ingress(hosts) => hosts.clone(),
            HostSource::Route(spec) => {
                let hosts = spec.hosts(&self.namespace, state, listeners).into_iter();
                hosts.map(|host| (host, RouteSpec::FIELD.to_owned())).collect()
            }
        }
    }
}

fn ingress_hosts(object: &Object) -> NamedHosts {
    let mut hosts = NamedHosts::new();
    let mut add = |host: &str, breadth: WildcardBreadth, field: String| {
        hosts.insert(HostPattern::new(host, breadth), field)
    };
    let tls = ingress::spec::TLS;
    for host in tls.get(object).flat_map(|entry| ingress_tls::HOSTS.get(entry)) {
        add(host, WildcardBreadth::Certificate, format!("{tls}[].{}", ingress_tls::HOSTS));
    }
    let aliases = object.annotation(SERVER_ALIAS).unwrap_or_default().split([',', ' ']);
    for alias in aliases.filter(|alias| !alias.is_empty()) {
        add(alias, WildcardBreadth::AnyLabels, format!("{ANNOTATIONS}[{SERVER_ALIAS}]"));
    }
    let rules = ingress::spec::RULES;
    for rule in rules.get(object) {
        add(
            ingress_rule::HOST.get(rule),
            WildcardBreadth::OneLabel,
            format!("{rules}[].{}", ingress_rule::HOST),
        );
    }
    if rules.get(object).is_empty() {
        add(ALL_HOSTS, WildcardBreadth::AnyLabels, ingress::spec::DEFAULT_BACKEND.to_string());
    }
    hosts
}

#[derive(Clone)]
struct HostClaim {
    host: HostPattern,
    user: Arc<HostUser>,
}

#[derive(Clone, Default)]
pub(in crate::authorizer) struct HostClaims {
    users: [DecodedObjects<Arc<HostUser>>; HOST_USERS.len()],
    listeners: GatewayListeners,
    /// By the name backwards, so that the names below a wildcard are one range.
    by_reversed_name: BTreeMap<String, Vec<HostClaim>>,
}

impl HostClaims {
    /// The resources that the claims depend on.
    pub(in crate::authorizer) fn resources() -> Vec<&'static str> {
        [&HOST_USERS[..], &PARENTS, &["namespaces"]].concat()
    }

    /// The claims of a state. Only the objects that have changed since `known` are decoded.
    pub(in crate::authorizer) fn compile(state: &State, known: Option<&Self>) -> Self {
        let mut users = known.map(|known| known.users.clone()).unwrap_or_default();
        let listeners = known.map(|known| known.listeners.clone()).unwrap_or_default().updated(state);
        let mut by_reversed_name: BTreeMap<String, Vec<HostClaim>> = BTreeMap::new();
        for (decoded, resource) in users.iter_mut().zip(HOST_USERS) {
            decoded.update(state, resource, |object| Arc::new(HostUser::from_object(object)));
            for user in decoded.values() {
                for host in user.hosts(state, &listeners).into_keys().filter(|host| host.name != ALL_HOSTS) {
                    let claims = by_reversed_name.entry(reversed(&host.name)).or_default();
                    claims.push(HostClaim { host, user: user.clone() });
                }
            }
        }
        Self { users, listeners, by_reversed_name }
    }

    /// The hosts of an Ingress or a route that are not its namespace's.
    pub(super) fn find_foreign_hosts(&self, state: &State, object: &Object) -> Vec<ReachingField> {
        let user = HostUser::from_object(object);
        let reaches = user.hosts(state, &self.listeners).into_iter().filter_map(|(host, field)| {
            let detail = if host.name == ALL_HOSTS {
                "without a host of its own, it gets requests for the hosts of all namespaces".to_owned()
            } else {
                let owner =
                    self.find_owner(&host, &user.namespace).filter(|owner| *owner != user.namespace)?;
                format!("the namespace {owner:?} serves {}", host.name)
            };
            Some(ReachingField::new(field, detail, NamespaceAllowance::Host(host.name)))
        });
        reaches.collect()
    }

    /// The claims of the `applicant` count only if they cover the host: one name does not earn the wildcard above it.
    fn find_owner(&self, host: &HostPattern, applicant: &str) -> Option<&str> {
        let names = BTreeSet::from_iter(host.name_and_wildcards());
        let wider = names.iter().filter_map(|name| self.by_reversed_name.get(&reversed(name)));
        let narrower = host.wildcard_suffix().into_iter().flat_map(|suffix| {
            let start = reversed(suffix);
            let later = self.by_reversed_name.range(start.clone()..);
            later.take_while(move |(name, _)| name.starts_with(&start)).map(|(_, claims)| claims)
        });
        let is_own = |claim: &HostClaim| claim.user.namespace == applicant;
        let competing = wider
            .chain(narrower)
            .flatten()
            .filter(|claim| claim.host.covers(host) || (!is_own(claim) && host.covers(&claim.host)));
        let first =
            competing.min_by_key(|claim| (claim.host.name != host.name, claim.user.created, is_own(claim)));
        first.map(|claim| claim.user.namespace.as_str())
    }
}

fn reversed(name: &str) -> String {
    name.chars().rev().collect()
}
