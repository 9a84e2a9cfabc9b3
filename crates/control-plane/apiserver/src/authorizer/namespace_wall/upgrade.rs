//! Writes down, once in the life of a cluster, what the users of each namespace had before there was a wall.
//!
//! Only a namespace with such users gets allowances, and only for what its objects already do. They are ordinary
//! settings, and do not come back once an administrator has removed them.

use std::collections::BTreeSet;

use futures::future::BoxFuture;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::{Subject, pod, role_binding, subject};
use xebec_state::{Key, State, Transaction};
use xebec_validation::admission::pod_security::Level;

use super::KUBE_SYSTEM;
use super::allowance::{self, NamespaceAllowance};
use super::reach::GuardedKind;
use crate::authentication::account_user_name;
use crate::store::{lookup, put_json};
use crate::{AUTHENTICATED_GROUP, AccessRequest, ApiServer, RequestContext, Target, User};

/// Gives each namespace the allowances that its users need for its present objects, unless that was done before.
///
/// # Errors
/// A write has failed. The call can be repeated.
pub fn record_present_reach<'a>(
    server: &'a ApiServer,
    ctx: &'a RequestContext,
) -> BoxFuture<'a, Result<(), ApiError>> {
    Box::pin(async move {
        let done = Key::new("xebec/cluster", "", "namespace-wall");
        server.store().barrier().await?;
        let state = server.state();
        if state.get(&done).is_some() {
            return Ok(());
        }
        for stored in lookup::try_list(&state, "namespaces", None)? {
            tokio::task::consume_budget().await;
            let mut namespace = stored.clone();
            let needed = find_needed(server, &state, &stored);
            allowance::grant(&mut namespace, &needed);
            if namespace != stored {
                server.update(ctx, &Target::from_object(&stored)?, namespace).await?;
                let allowed = Vec::from_iter(needed.iter().map(ToString::to_string)).join(",");
                tracing::warn!(namespace = stored.name(), allowed, "its users may go on reaching beyond it");
            }
        }
        let operations = vec![put_json(done, &server.settings().clock.now())];
        server.store().propose(Transaction { operations, ..Transaction::default() }).await?;
        Ok(())
    })
}

fn find_needed(server: &ApiServer, state: &State, namespace: &Object) -> BTreeSet<NamespaceAllowance> {
    let name = namespace.name();
    if name == KUBE_SYSTEM || namespace.is_terminating() || !has_confined_writer(server, state, name) {
        return BTreeSet::new();
    }
    let mut needed = BTreeSet::new();
    // An input needs nothing that the pod which reads it does not.
    for (resource, kind) in GuardedKind::all().filter(|(_, kind)| !matches!(kind, GuardedKind::PodInput(_))) {
        for object in lookup::list(state, resource, Some(name)).filter(|object| !is_past(object)) {
            needed.extend(
                kind.find(server.authorizer(), state, &object).into_iter().map(|reach| reach.allowance),
            );
        }
    }
    // Such pods are refused already, and the label would admit them.
    if allowance::enforced_level(server.settings(), namespace) != Level::Privileged {
        needed.remove(&NamespaceAllowance::Privileged);
    }
    needed
}

/// Whether an object only tells what has run once.
fn is_past(object: &Object) -> bool {
    match object.kind() {
        "Pod" => pod::is_terminal(object),
        "ReplicaSet" | "ControllerRevision" => object.controller_uid().is_some(),
        _ => false,
    }
}

/// Whether the wall holds anybody who may write a guarded kind in the namespace, or enter its pods.
fn has_confined_writer(server: &ApiServer, state: &State, namespace: &str) -> bool {
    let guarded = GuardedKind::all().map(|(resource, _)| resource.split_once('/').unwrap_or(("", resource)));
    let guarded =
        Vec::from_iter(guarded.chain([("", "pods/exec"), ("", "pods/attach"), ("", "pods/portforward")]));
    let is_confined = |user: User| {
        guarded.iter().any(|(group, resource)| {
            ["create", "update", "patch"].into_iter().any(|verb| {
                let is_allowed_in = |namespace: &str| {
                    let request = AccessRequest::new(verb, group, resource, namespace, "");
                    server.authorizer().allows_by_role(state, &user, &request)
                };
                is_allowed_in(namespace) && !is_allowed_in(KUBE_SYSTEM)
            })
        })
    };
    lookup::list(state, "rbac.authorization.k8s.io/rolebindings", Some(namespace)).any(|binding| {
        role_binding::SUBJECTS.get(&binding).map(|bound| least_member(bound, namespace)).any(is_confined)
    })
}

/// The user who is this subject, and nothing else.
fn least_member(bound: &Subject, binding_namespace: &str) -> User {
    let name = subject::NAME.get(bound);
    let mut user = User { groups: vec![AUTHENTICATED_GROUP.to_owned()], ..User::default() };
    match subject::KIND.get(bound) {
        "Group" => user.groups.push(name.to_owned()),
        "ServiceAccount" => {
            user.name =
                account_user_name(subject::NAMESPACE.non_empty(bound).unwrap_or(binding_namespace), name);
        }
        _ => name.clone_into(&mut user.name),
    }
    user
}
