//! SelfSubjectRulesReview: the rules that a user has in a namespace.

use serde_json::{Value, json};
use xebec_api::error::{ApiError, FieldError};
use xebec_api::object::Object;
use xebec_state::State;

use crate::{ApiServer, MASTERS_GROUP, User};

pub(super) fn evaluate(
    server: &ApiServer,
    state: &State,
    user: &User,
    review: &Object,
) -> Result<Value, ApiError> {
    let namespace = review.text(&["spec", "namespace"]);
    if namespace.is_empty() {
        let cause = FieldError::required("spec.namespace", "no namespace on request");
        return Err(ApiError::invalid("authorization.k8s.io", review.kind(), "", vec![cause]));
    }
    let (mut resources, mut paths) = (Vec::new(), Vec::new());
    if user.is_in(MASTERS_GROUP) {
        resources.push(json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}));
        paths.push(json!({"verbs": ["*"], "nonResourceURLs": ["*"]}));
    }
    for rule in server.authorizer().grants(state).rules_for_user(user, namespace) {
        if !rule.urls.is_empty() {
            paths.push(json!({"verbs": rule.verbs, "nonResourceURLs": rule.urls}));
            continue;
        }
        let mut entry = json!({"verbs": rule.verbs, "apiGroups": rule.groups, "resources": rule.resources});
        if !rule.names.is_empty() {
            entry["resourceNames"] = json!(rule.names);
        }
        resources.push(entry);
    }
    let mut status = json!({"resourceRules": resources, "nonResourceRules": paths, "incomplete": false});
    if user.node().is_some() {
        status["incomplete"] = true.into();
        status["evaluationError"] = "the node authorizer decides per object and cannot list its rules".into();
    }
    Ok(status)
}
