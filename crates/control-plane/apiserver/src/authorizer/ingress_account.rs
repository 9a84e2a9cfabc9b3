//! Restricts the ingress's ServiceAccount to TLS Secrets, and to the ConfigMaps and Secrets that the leader writes
//! for it.
//!
//! RBAC cannot restrict by field or label, so the role allows the account to list all of them. This rule allows
//! only the selectors that the ingress sends. Of the TLS Secrets, lists and watches then show only the named ones.

use xebec_model::built_in_ingress::{INPUT_LABEL, INPUT_NAMESPACE};
use xebec_model::tls_secret::TLS_SECRET_TYPE;

use super::AccessRequest;
use crate::{Target, User};

const ACCOUNT: &str = "system:serviceaccount:kube-system:ingress";

/// Whether this rule allows the request. It allows all those of other users, and about other resources.
pub(super) fn allows_request(user: &User, request: &AccessRequest<'_>) -> bool {
    if user.name != ACCOUNT || !request.group.is_empty() {
        return true;
    }
    let is_input = selects_inputs(request.namespace, request.label_selector);
    let is_selected = match request.resource {
        "secrets" => is_input || request.required_field("type").as_deref() == Some(TLS_SECRET_TYPE),
        "configmaps" => is_input,
        _ => return true,
    };
    is_selected && matches!(request.verb, "list" | "watch")
}

/// Whether a list or watch shows only the Secrets that Ingresses and Gateways name.
pub(crate) fn sees_only_named(user: &User, target: &Target, label_selector: &str) -> bool {
    user.name == ACCOUNT
        && target.row.storage_name() == "secrets"
        && !selects_inputs(&target.namespace, label_selector)
}

fn selects_inputs(namespace: &str, label_selector: &str) -> bool {
    namespace == INPUT_NAMESPACE && label_selector == INPUT_LABEL
}
