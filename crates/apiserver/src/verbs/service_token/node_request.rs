//! The tokens that a node agent may request: those that one of its own pods needs. Follows the admission
//! plugin NodeRestriction.
//!
//! With any audience, a node could act as its pods' accounts toward every system that trusts the cluster.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use xebec_api::error::{ApiError, Reason};
use xebec_api::object::{Object, list};
use xebec_model::untyped::storage::claim_name;
use xebec_model::well_known::TOKEN_MOUNT_PATH;
use xebec_state::{Key, State};

use crate::authentication::service_account::TokenClaims;
use crate::authorizer::bound_volume;
use crate::store::codec;
use crate::{AccessRequest, ApiServer, User};

/// The verb with which RBAC allows a node more. The resource is the audience, and the name the account's.
const AUDIENCE_VERB: &str = "request-serviceaccounts-token-audience";

/// Refuses a token that a node may not have. Other users always pass.
pub(super) fn check(
    server: &ApiServer,
    state: &State,
    user: &User,
    claims: &TokenClaims,
    pod: Option<&Object>,
    account: &Object,
) -> Result<(), ApiError> {
    let Some(node) = user.node() else { return Ok(()) };
    let refuse = |detail: &str| Err(ApiError::new(Reason::Forbidden, format!("node {node:?} may {detail}")));
    let Some(pod) = pod.filter(|pod| pod.text(&["spec", "nodeName"]) == node) else {
        return refuse("only request tokens bound to a pod of its own");
    };
    let [requested] = claims.audiences.as_slice() else {
        return refuse("only request tokens with one audience");
    };
    // Specs and roles name the API server by the empty audience.
    let is_for_api = *requested == claims.issuer;
    let names: &[&str] = if is_for_api { &["", requested] } else { &[requested] };
    let is_granted = |audience: &&str| {
        let request = AccessRequest::new(AUDIENCE_VERB, "", audience, &claims.namespace, &claims.account);
        server.authorizer().allows(state, user, &request)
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
    let is_wanted = |request: &Value| {
        request.is_object() && audiences.contains(&request["audience"].as_str().unwrap_or_default())
    };
    let volumes = || list(pod, &["spec", "volumes"]);
    let mut sources = volumes().filter_map(|volume| volume["projected"]["sources"].as_array()).flatten();
    if sources.any(|source| is_wanted(&source["serviceAccountToken"])) {
        return true;
    }
    let claims: BTreeSet<String> = volumes().filter_map(|volume| claim_name(pod, volume)).collect();
    let bound = claims.iter().filter_map(|claim| bound_volume(state, pod.namespace(), claim));
    let inline = volumes().filter_map(|volume| volume["csi"]["driver"].as_str().map(str::to_owned));
    let drivers: BTreeSet<String> =
        bound.map(|volume| volume.text(&["spec", "csi", "driver"]).to_owned()).chain(inline).collect();
    let read =
        |name: &String| codec::decode(state.get(&Key::new("storage.k8s.io/csidrivers", "", name))?).ok();
    drivers.iter().filter_map(read).any(|driver| list(&driver, &["spec", "tokenRequests"]).any(is_wanted))
}

/// Whether the agent mounts a token although no volume names it, as for the pods of masters of 0.1.0.
fn has_implied_token(pod: &Object, account: &Object) -> bool {
    const AUTOMOUNT: &str = "automountServiceAccountToken";
    let setting = [pod.get(&["spec", AUTOMOUNT]), account.get(&[AUTOMOUNT])];
    let lacks_mount = |container: &Value| {
        let mut mounts = container["volumeMounts"].as_array().into_iter().flatten();
        !mounts.any(|mount| mount["mountPath"].as_str().map(Path::new) == Some(Path::new(TOKEN_MOUNT_PATH)))
    };
    setting.into_iter().find_map(|value| value?.as_bool()).unwrap_or(true)
        && list(pod, &["spec", "initContainers"]).chain(list(pod, &["spec", "containers"])).any(lacks_mount)
}
