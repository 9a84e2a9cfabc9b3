//! SelfSubjectRulesReview: the rules that a user has in a namespace.

use xebec_apimachinery::error::{ApiError, FieldError};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::self_subject_rules_review::spec::NAMESPACE;
use xebec_model::{resource_rule, subject_rules_review_status};
use xebec_state::State;

use crate::authorizer::{PolicyRule, RuleValues};
use crate::{Authorizer, MASTERS_GROUP, User};

/// The maximum size of the listed rules. A user can hold far more, and the request is tiny.
const MAX_LISTED_BYTES: usize = 2 << 20;
/// What JSON adds to a rule, and to each of its values.
const RULE_OVERHEAD_BYTES: usize = 64;
const VALUE_OVERHEAD_BYTES: usize = 3;

pub(super) fn evaluate(
    authorizer: &Authorizer,
    state: &State,
    user: &User,
    review: &Object,
) -> Result<Value, ApiError> {
    let namespace = NAMESPACE.get(review);
    if namespace.is_empty() {
        let cause = FieldError::required(NAMESPACE.to_string(), "no namespace on request");
        return Err(ApiError::invalid("authorization.k8s.io", review.kind(), "", vec![cause]));
    }
    let mut resources = Vec::new();
    let mut paths = Vec::new();
    if user.is_in(MASTERS_GROUP) {
        resources.push(json!({"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}));
        paths.push(json!({"verbs": ["*"], "nonResourceURLs": ["*"]}));
    }
    let mut omission =
        user.node().map(|_| "the node authorizer decides per object and cannot list its rules");
    let mut listed_bytes = 0;
    for rule in authorizer.grants(state).rules_for_user(user, namespace) {
        listed_bytes += json_bytes(rule);
        if listed_bytes > MAX_LISTED_BYTES {
            omission = Some("the user has too many rules: only the first ones are listed");
            break;
        }
        if !rule.urls.is_empty() {
            paths.push(json!({"verbs": to_json(&rule.verbs), "nonResourceURLs": to_json(&rule.urls)}));
            continue;
        }
        let [verbs, groups, kinds] = [&rule.verbs, &rule.groups, &rule.resources].map(to_json);
        let mut entry = json!({"verbs": verbs, "apiGroups": groups, "resources": kinds});
        resource_rule::RESOURCE_NAMES.in_json().set_or_omit(&mut entry, to_json(&rule.names));
        resources.push(entry);
    }
    let mut status =
        json!({"resourceRules": resources, "nonResourceRules": paths, "incomplete": omission.is_some()});
    if let Some(omission) = omission {
        subject_rules_review_status::EVALUATION_ERROR.in_json().set(&mut status, omission);
    }
    Ok(status)
}

fn to_json(values: &RuleValues) -> Value {
    values.iter().collect()
}

fn json_bytes(rule: &PolicyRule) -> usize {
    let lists = [&rule.verbs, &rule.groups, &rule.resources, &rule.names, &rule.urls];
    let values = lists.into_iter().flat_map(RuleValues::iter);
    RULE_OVERHEAD_BYTES + values.map(|value| value.len() + VALUE_OVERHEAD_BYTES).sum::<usize>()
}
