//! A namespace is a wall: what reaches beyond it is open only to whoever may do the same in `kube-system`.
//!
//! RBAC grants whole kinds, but some fields of a kind lead out of their namespace: a `hostPath`, the host name of
//! another namespace's Ingress, an external address. `reach.rs` finds them in an object, and `allowance.rs` has the
//! settings by which an administrator opens one of them to the users of a namespace.
//!
//! Controllers create pods with their own rights, so a template is checked when it is written. A write that leaves the
//! reaching part as it is passes, so that anybody may scale, label or restart what an administrator has installed.

mod allowance;
mod host_claims;
mod host_pattern;
mod pod_reach;
mod reach;
mod route_hosts;
#[cfg(test)]
mod tests;
mod upgrade;

use std::collections::BTreeSet;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_state::State;

use self::allowance::NamespaceAllowance;
pub(super) use self::host_claims::HostClaims;
use self::reach::{GuardedKind, ReachingField};
pub use self::upgrade::record_present_reach;
use super::{AccessRequest, Authorizer};
use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;
use crate::{ApiServer, RequestContext, Target};

const KUBE_SYSTEM: &str = "kube-system";
/// How many fields a refusal names.
const MAX_NAMED_FIELDS: usize = 8;

/// Checks the creation or the change of an object.
pub(crate) fn check_write(
    admission: &AdmissionContext<'_>,
    new: &Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let resource = admission.target.row.storage_name();
    if resource == "namespaces" {
        return allowance::check_change(admission, new, old);
    }
    let Some(kind) = GuardedKind::from_resource(resource) else { return Ok(()) };
    let verbs: &[&str] = if old.is_some() { &["update", "patch"] } else { &["create"] };
    GuardedRequest::from_admission(admission, verbs).check(new.name(), || match old {
        Some(old) if kind == GuardedKind::Service && admission.target.subresource == "status" => {
            reach::find_added_status_addresses(new, old)
        }
        _ if kind.is_changed(new, old) => kind.find(admission.authorizer, admission.state, new),
        _ => Vec::new(),
    })
}

/// Checks a deletion. Only that of a pod's input matters: it would make room for another of the same name.
pub(crate) fn check_deletion(admission: &AdmissionContext<'_>, old: &Object) -> Result<(), ApiError> {
    let Some(kind @ GuardedKind::PodInput(_)) =
        GuardedKind::from_resource(admission.target.row.storage_name())
    else {
        return Ok(());
    };
    GuardedRequest::from_admission(admission, &["delete"])
        .check(old.name(), || kind.find(admission.authorizer, admission.state, old))
}

/// Checks an `exec`, an `attach` or a `port-forward`, which act with the privileges of their pod.
pub(crate) fn check_stream(
    server: &ApiServer,
    ctx: &RequestContext,
    target: &Target,
    verb: &str,
    pod: &Object,
) -> Result<(), ApiError> {
    GuardedRequest { authorizer: server.authorizer(), state: &server.state(), ctx, target, verbs: &[verb] }
        .check(pod.name(), || Vec::from_iter(pod_reach::node_access(pod, "spec")))
}

/// Checks a proxied request to a pod on its node's network. It could name any port of that node.
pub(crate) fn check_proxy_to_node(
    server: &ApiServer,
    ctx: &RequestContext,
    target: &Target,
    verb: &str,
) -> Result<(), ApiError> {
    let reach = || {
        ReachingField::new(
            "spec.hostNetwork",
            "the pod has all ports of its node",
            NamespaceAllowance::Privileged,
        )
    };
    GuardedRequest { authorizer: server.authorizer(), state: &server.state(), ctx, target, verbs: &[verb] }
        .check(&target.name, || vec![reach()])
}

/// A request that RBAC has allowed in its namespace.
struct GuardedRequest<'a> {
    authorizer: &'a Authorizer,
    state: &'a State,
    ctx: &'a RequestContext,
    target: &'a Target,
    /// Any of them in `kube-system` is enough.
    verbs: &'a [&'a str],
}

impl<'a> GuardedRequest<'a> {
    fn from_admission(admission: &AdmissionContext<'a>, verbs: &'a [&'a str]) -> Self {
        let AdmissionContext { authorizer, state, ctx, target, .. } = *admission;
        Self { authorizer, state, ctx, target, verbs }
    }

    /// `find_reaches` runs only for a user whom the wall holds, since it may read other objects.
    fn check(&self, name: &str, find_reaches: impl FnOnce() -> Vec<ReachingField>) -> Result<(), ApiError> {
        if self.may_pass_the_wall() {
            return Ok(());
        }
        let mut reaches = find_reaches();
        if reaches.is_empty() {
            return Ok(());
        }
        let namespace = lookup::try_find(self.state, "namespaces", "", &self.target.namespace)?;
        let granted = NamespaceAllowance::granted_by(&namespace.unwrap_or_default());
        reaches.retain(|reach| !granted.contains(&reach.allowance));
        reaches.truncate(MAX_NAMED_FIELDS);
        if reaches.is_empty() {
            return Ok(());
        }
        Err(forbidden(&self.target.row, name, &self.describe_refusal(&reaches, &granted)))
    }

    fn may_pass_the_wall(&self) -> bool {
        let is_allowed_in_kube_system = |verb: &&str| {
            let resource = self.target.resource();
            let request = AccessRequest::new(verb, self.target.row.group(), &resource, KUBE_SYSTEM, "");
            self.authorizer.allows_by_role(self.state, &self.ctx.user, &request)
        };
        !self.ctx.is_from_client()
            || self.target.namespace == KUBE_SYSTEM
            || self.verbs.iter().any(is_allowed_in_kube_system)
    }

    fn describe_refusal(&self, reaches: &[ReachingField], granted: &BTreeSet<NamespaceAllowance>) -> String {
        let namespace = &self.target.namespace;
        let fields = Vec::from_iter(reaches.iter().map(|reach| format!("{}: {}", reach.field, reach.detail)));
        let needed = reaches.iter().map(|reach| reach.allowance.clone()).collect();
        format!(
            "it reaches beyond the namespace {namespace:?}: {}. That needs the right to {} {} in {KUBE_SYSTEM}. \
             An administrator allows it in this namespace with `{}`",
            fields.join("; "),
            self.verbs[0],
            self.target.resource(),
            allowance::commands_to_grant(namespace, granted, &needed)
        )
    }
}
