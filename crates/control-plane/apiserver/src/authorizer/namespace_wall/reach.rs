//! [`ReachingField`]: a field that leads out of its namespace. [`GuardedKind`] has the kinds with such fields.

use std::collections::BTreeSet;
use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Json};
use xebec_model::object::metadata::{ANNOTATIONS, OWNER_REFERENCES};
use xebec_model::{config_map, load_balancer_ingress, object, service};
use xebec_state::State;

use super::allowance::NamespaceAllowance;
use super::host_claims::HOST_USERS;
use super::pod_reach::{self, POD_SOURCES};
use crate::Authorizer;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct ReachingField {
    pub(super) field: String,
    /// What the field does to others.
    pub(super) detail: String,
    pub(super) allowance: NamespaceAllowance,
}

impl ReachingField {
    pub(super) fn new(
        field: impl ToString,
        detail: impl Into<String>,
        allowance: NamespaceAllowance,
    ) -> Self {
        Self { field: field.to_string(), detail: detail.into(), allowance }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum GuardedKind {
    /// A pod, or a kind from which pods are made.
    PodSource,
    /// A ConfigMap or a Secret, by its resource.
    PodInput(&'static str),
    Service,
    /// An Ingress, or a route of the Gateway API.
    HostUser,
}

impl GuardedKind {
    /// All with the storage names of their resources.
    pub(super) fn all() -> impl Iterator<Item = (&'static str, Self)> {
        let inputs = ["configmaps", "secrets"].map(|resource| (resource, Self::PodInput(resource)));
        let pod_sources = POD_SOURCES.map(|resource| (resource, Self::PodSource));
        let host_users = HOST_USERS.map(|resource| (resource, Self::HostUser));
        pod_sources.into_iter().chain(inputs).chain([("services", Self::Service)]).chain(host_users)
    }

    pub(super) fn from_resource(storage_name: &str) -> Option<Self> {
        Self::all().find_map(|(resource, kind)| (resource == storage_name).then_some(kind))
    }

    /// Whether a write touches a part that may reach out.
    pub(super) fn is_changed(self, new: &Object, old: Option<&Object>) -> bool {
        // Programs such as MetalLB generate the Secret that their own privileged pods wait for.
        let Some(old) = old else { return self != Self::PodInput("secrets") };
        let differs = |field: Field<Object, Json>| field.json(new) != field.json(old);
        match self {
            Self::PodSource => pod_reach::runs_something_else(new, old),
            // An owner that does not exist has the object deleted.
            Self::PodInput(_) => {
                [config_map::DATA.untyped(), config_map::BINARY_DATA.untyped(), OWNER_REFERENCES.untyped()]
                    .into_iter()
                    .any(differs)
            }
            Self::Service => {
                let parts = [service::spec::EXTERNAL_IPS.untyped(), service::spec::PORTS.untyped()];
                let has_external_ips = !service::spec::EXTERNAL_IPS.get(new).is_empty();
                has_external_ips && parts.into_iter().any(differs)
            }
            Self::HostUser => differs(object::SPEC.untyped()) || differs(ANNOTATIONS.untyped()),
        }
    }

    /// All fields of an object that reach beyond its namespace.
    pub(super) fn find(self, authorizer: &Authorizer, state: &State, object: &Object) -> Vec<ReachingField> {
        match self {
            Self::PodSource => pod_reach::find(object),
            Self::PodInput(resource) => {
                Vec::from_iter(pod_reach::find_privileged_reader(state, resource, object))
            }
            Self::Service => {
                let field = service::spec::EXTERNAL_IPS;
                field.get(object).filter_map(|address| external_address(field, address)).collect()
            }
            Self::HostUser => authorizer.host_claims(state).find_foreign_hosts(state, object),
        }
    }
}

/// The addresses that a write adds to the status of a load balancer. The nodes serve them like `externalIPs`.
pub(super) fn find_added_status_addresses(new: &Object, old: &Object) -> Vec<ReachingField> {
    let field = service::status::load_balancer::INGRESS;
    let addresses = |service| field.get(service).map(|entry| load_balancer_ingress::IP.get(entry));
    let known = BTreeSet::from_iter(addresses(old));
    let added = addresses(new).filter(|address| !known.contains(address));
    added.filter_map(|address| external_address(field, address)).collect()
}

fn external_address(field: impl ToString, address: &str) -> Option<ReachingField> {
    let address: IpAddr = address.parse().ok()?;
    Some(ReachingField::new(
        field,
        format!("it would answer all pods' calls to {address}"),
        NamespaceAllowance::ExternalIp(address),
    ))
}
