//! The tokens that a node agent may request: those that one of its own pods needs. Follows the admission
//! plugin NodeRestriction.
//!
//! With any audience, a node could act as its pods' accounts toward every system that trusts the cluster.

use std::collections::BTreeSet;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_model::storage::claim_name;
use xebec_model::{
    csi_driver, csi_token_request, persistent_volume, pod, service_account_token_projection, volume,
    volume_projection,
};
use xebec_state::State;

use crate::authentication::service_account::TokenClaims;
use crate::authorizer::bound_volume;
use crate::pipeline::token_volume;
use crate::store::lookup;
use crate::{AccessRequest, Authorizer, User};

/// The verb with which RBAC allows a node more. The resource is the audience, and the name the account's.
const AUDIENCE_VERB: &str = "request-serviceaccounts-token-audience";

/// Refuses a token that a node may not have. Other users always pass.
pub(super) fn check(
    authorizer: &Authorizer,
    state: &State,
    user: &User,
    claims: &TokenClaims,
    pod: Option<&Object>,
    account: &Object,
) -> Result<(), ApiError> {
    let Some(node) = user.node() else { return Ok(()) };
    let refuse = |detail: &str| Err(ApiError::new(Reason::Forbidden, format!("node {node:?} may {detail}")));
    let Some(pod) = pod.filter(|pod| pod::spec::NODE_NAME.get(pod) == node) else {
        return refuse("only request tokens bound to a pod of its own");
    };
    let [requested] = claims.aud.as_slice() else {
        return refuse("only request tokens with one audience");
    };
    // Specs and roles name the API server by the empty audience.
    let is_for_api = *requested == claims.iss;
    let names: &[&str] = if is_for_api { &["", requested] } else { &[requested] };
    let namespace = &claims.objects.namespace;
    let name = &claims.objects.account.name;
    let is_granted = |audience: &&str| {
        let request = AccessRequest::new(AUDIENCE_VERB, "", audience, namespace, name);
        authorizer.allows(state, user, &request)
    };
    if names_audience(state, pod, names)
        || is_for_api && has_implied_token(pod, account)
        || names.iter().any(is_granted)
    {
        return Ok(());
    }
    refuse(&format!(
        "not request a token with the audience {requested:?}: no volume or CSI driver of pod {:?} names it",
        pod.name()
    ))
}

/// Whether a projected volume of the pod, or the CSIDriver of one of its volumes, asks for an audience.
fn names_audience(state: &State, pod: &Object, audiences: &[&str]) -> bool {
    let volumes = || pod::spec::VOLUMES.get(pod);
    let sources = volumes().flat_map(|volume| volume::projected::SOURCES.get(volume));
    let mut tokens = sources.filter_map(|source| volume_projection::SERVICE_ACCOUNT_TOKEN.find(source));
    if tokens.any(|token| audiences.contains(&service_account_token_projection::AUDIENCE.get(token))) {
        return true;
    }
    let claims: BTreeSet<String> = volumes().filter_map(|volume| claim_name(pod, volume)).collect();
    let bound = claims.iter().filter_map(|claim| bound_volume(state, pod.namespace(), claim));
    let inline = volumes().filter_map(|volume| volume::csi::DRIVER.find(volume).map(str::to_owned));
    let drivers: BTreeSet<String> = bound
        .map(|volume| persistent_volume::spec::csi::DRIVER.get(&volume).to_owned())
        .chain(inline)
        .collect();
    let read = |name: &String| lookup::find(state, "storage.k8s.io/csidrivers", "", name);
    drivers.iter().filter_map(read).any(|driver| {
        let mut requests = csi_driver::spec::TOKEN_REQUESTS.get(&driver);
        requests.any(|request| audiences.contains(&csi_token_request::AUDIENCE.get(request)))
    })
}

/// Whether the agent mounts a token although no volume names it, as for the pods that release 0.1.0 stored.
fn has_implied_token(pod: &Object, account: &Object) -> bool {
    token_volume::is_wanted(pod, Some(account))
        && !pod::regular_containers(pod).all(token_volume::has_token_mount)
}
