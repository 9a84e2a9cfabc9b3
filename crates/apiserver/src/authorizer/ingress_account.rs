//! Restricts the ingress's ServiceAccount to TLS Secrets.
//!
//! RBAC cannot restrict by field, so the role allows the account to list all Secrets. This rule
//! allows only requests with the field selector `type=kubernetes.io/tls`, which is the only one
//! that the ingress sends.

use xebec_model::tls_secret::TLS_SECRET_TYPE;

use super::AccessRequest;
use crate::User;

const ACCOUNT: &str = "system:serviceaccount:kube-system:ingress";

/// Whether this rule allows the request: it comes from another user, is not about Secrets, or selects
/// only certificates.
pub(super) fn allows_request(user: &User, request: &AccessRequest<'_>) -> bool {
    if user.name != ACCOUNT || !request.group.is_empty() || request.resource != "secrets" {
        return true;
    }
    matches!(request.verb, "list" | "watch")
        && request.required_field("type").as_deref() == Some(TLS_SECRET_TYPE)
}
