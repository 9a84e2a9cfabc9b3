//! Lets the proxy and DNS read the addresses of pods, by which they tell tenants apart.
//!
//! A role would show them whole pods, and every node has their tokens.

use xebec_service_routes::PodAddresses;

use super::AccessRequest;
use super::node::reads_only;
use crate::User;
use crate::service_uses::PROXY_ACCOUNT;

const ACCOUNTS: [&str; 2] = [PROXY_ACCOUNT, "system:serviceaccount:kube-system:kube-dns"];

pub(super) fn allows(user: &User, request: &AccessRequest<'_>) -> bool {
    if !ACCOUNTS.contains(&user.name.as_str()) || !request.group.is_empty() || request.resource != "pods" {
        return false;
    }
    // Selecting by node reveals nothing, because a pod's address already names its node.
    let selects_node =
        request.field_selector.strip_prefix("spec.nodeName=").is_some_and(|node| !node.contains(','));
    let field_selector = if selects_node { "" } else { request.field_selector };
    request.label_selector.is_empty()
        && reads_only(&AccessRequest { field_selector, ..*request }, PodAddresses::fields)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_can_be_read_and_only_by_these_accounts() {
        let user = |name: &str| User {
            name: name.to_owned(),
            groups: Vec::new(),
            uid: String::new(),
            extra: Default::default(),
        };
        let fields = PodAddresses::fields();
        let list = AccessRequest { fields: &fields, ..AccessRequest::new("list", "", "pods", "", "") };
        assert!(!allows(&user("system:serviceaccount:default:kube-dns"), &list));
        for (request, is_allowed) in [
            (list, true),
            (AccessRequest { verb: "watch", field_selector: "spec.nodeName=n1", ..list }, true),
            (AccessRequest { field_selector: "spec.nodeName=n1,spec.serviceAccountName=a", ..list }, false),
            (AccessRequest { label_selector: "app=a", ..list }, false),
            (AccessRequest { fields: &[], ..list }, false),
            (AccessRequest { fields: &["spec".to_owned()], ..list }, false),
            (AccessRequest { verb: "get", ..list }, false),
            (AccessRequest { resource: "secrets", ..list }, false),
        ] {
            assert_eq!(ACCOUNTS.map(|name| allows(&user(name), &request)), [is_allowed; 2], "{request:?}");
        }
    }
}
