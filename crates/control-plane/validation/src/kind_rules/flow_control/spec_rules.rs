//! Validates the specs of FlowSchemas and PriorityLevelConfigurations.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, List, Part, Text};
use xebec_model::{
    FlowSubject, PolicyRulesWithSubjects, flow_schema, flow_schema_spec as schema, flow_subject,
    group_subject, limit_response, limited_priority_level_configuration as limited,
    non_resource_policy_rule as url_rule, policy_rules_with_subjects as rule, priority_level_configuration,
    priority_level_configuration_spec as level, queuing_configuration as queuing,
    resource_policy_rule as resource_rule, service_account_subject, user_subject,
};

use crate::field_ref::FieldRef;

const VERBS: &[&str] =
    &["*", "create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];
const MAX_PRECEDENCE: i64 = 10_000;
const MAX_QUEUES: i64 = 10_000_000;

pub(super) fn validate_schema(object: &Object) -> Vec<FieldError> {
    let spec = FieldRef::in_object(object, flow_schema::SPEC);
    let mut errors = Vec::new();
    let precedence = spec.at(schema::MATCHING_PRECEDENCE);
    precedence.validate_between(1, MAX_PRECEDENCE, &mut errors);
    if precedence.int() == Some(1) && object.name() != "exempt" {
        errors.push(precedence.invalid("only the schema named 'exempt' may have matchingPrecedence 1"));
    }
    if spec.has(schema::DISTINGUISHER_METHOD) {
        spec.at(schema::distinguisher_method::TYPE).require_one_of(&["ByNamespace", "ByUser"], &mut errors);
    }
    spec.at(schema::priority_level_configuration::NAME).require(name::dns_subdomain, &mut errors);
    spec.items(schema::RULES).iter().for_each(|rule| validate_rule(rule, &mut errors));
    errors
}

fn validate_rule(rule: &FieldRef<'_, PolicyRulesWithSubjects>, errors: &mut Vec<FieldError>) {
    require_lists(rule, &[rule::SUBJECTS], errors);
    rule.items(rule::SUBJECTS).iter().for_each(|subject| validate_subject(subject, errors));
    if rule.at(rule::RESOURCE_RULES).is_empty() && rule.at(rule::NON_RESOURCE_RULES).is_empty() {
        errors.push(rule.required("at least one of resourceRules and nonResourceRules has to be non-empty"));
    }
    for target in rule.items(rule::RESOURCE_RULES) {
        let lists = [resource_rule::VERBS, resource_rule::API_GROUPS, resource_rule::RESOURCES];
        require_lists(&target, &lists, errors);
        target.items(resource_rule::VERBS).iter().for_each(|verb| verb.require_one_of(VERBS, errors));
        if target.at(resource_rule::NAMESPACES).is_empty() && !target.get(resource_rule::CLUSTER_SCOPE) {
            let detail = "resource rules that are not cluster scoped must supply at least one namespace";
            errors.push(target.at(resource_rule::NAMESPACES).required(detail));
        }
    }
    for target in rule.items(rule::NON_RESOURCE_RULES) {
        require_lists(&target, &[url_rule::VERBS, url_rule::NON_RESOURCE_URLS], errors);
        let is_url =
            |url: &str| url == "*" || url.starts_with('/') && !url.trim_end_matches("/*").contains('*');
        let wrong = target.items(url_rule::NON_RESOURCE_URLS).into_iter().filter(|url| !is_url(url.text()));
        errors.extend(wrong.map(|url| url.invalid("must start with '/', and only its end may be '/*'")));
    }
}

fn validate_subject(subject: &FieldRef<'_, FlowSubject>, errors: &mut Vec<FieldError>) {
    let kind = flow_subject::KIND;
    subject.at(kind).require_one_of(&["Group", "ServiceAccount", "User"], errors);
    if let Some(group) = union_member(subject, kind, "Group", flow_subject::GROUP, errors) {
        group.at(group_subject::NAME).require_value(errors);
    }
    if let Some(account) =
        union_member(subject, kind, "ServiceAccount", flow_subject::SERVICE_ACCOUNT, errors)
    {
        account.at(service_account_subject::NAME).require_value(errors);
        account.at(service_account_subject::NAMESPACE).require(name::dns_label, errors);
    }
    if let Some(user) = union_member(subject, kind, "User", flow_subject::USER, errors) {
        user.at(user_subject::NAME).require_value(errors);
    }
}

pub(super) fn validate_level(object: &Object) -> Vec<FieldError> {
    let spec = FieldRef::in_object(object, priority_level_configuration::SPEC);
    let mut errors = Vec::new();
    spec.at(level::TYPE).require_one_of(&["Exempt", "Limited"], &mut errors);
    if (spec.get(level::TYPE) == "Exempt") != (object.name() == "exempt") {
        errors.push(spec.at(level::TYPE).invalid("must be 'Exempt' if and only if `name` is 'exempt'"));
    }
    // The limits of an exempt level are a subset of those of a limited one.
    for limits in [spec.at(level::LIMITED), spec.at(level::EXEMPT).cast()] {
        limits.at(limited::NOMINAL_CONCURRENCY_SHARES).validate_not_negative(&mut errors);
        limits.at(limited::BORROWING_LIMIT_PERCENT).validate_not_negative(&mut errors);
        limits.at(limited::LENDABLE_PERCENT).validate_between(0, 100, &mut errors);
    }
    let Some(limited) = union_member(&spec, level::TYPE, "Limited", level::LIMITED, &mut errors) else {
        return errors;
    };
    let response = limited.at(limited::LIMIT_RESPONSE);
    response.at(limit_response::TYPE).require_one_of(&["Queue", "Reject"], &mut errors);
    if let Some(queuing) =
        union_member(&response, limit_response::TYPE, "Queue", limit_response::QUEUING, &mut errors)
    {
        let queues = queuing.at(queuing::QUEUES);
        queues.validate_between(1, MAX_QUEUES, &mut errors);
        queuing.at(queuing::HAND_SIZE).validate_between(1, queues.int().unwrap_or(1), &mut errors);
        queuing.at(queuing::QUEUE_LENGTH_LIMIT).validate_at_least(1, &mut errors);
    }
    errors
}

/// The field that must be set exactly if the field `tag` has this value.
fn union_member<'a, S: 'static, T>(
    union: &FieldRef<'a, Part<S>>,
    tag: Field<Part<S>, Text>,
    value: &str,
    field: Field<Part<S>, T>,
    errors: &mut Vec<FieldError>,
) -> Option<FieldRef<'a, T>> {
    let member = union.at(field);
    match (union.get(tag) == value, member.is_set()) {
        (true, true) => return Some(member),
        (true, false) => errors.push(member.required(&format!("must be set if {tag} is {value}"))),
        (false, true) => errors.push(member.forbidden(&format!("must not be set unless {tag} is {value}"))),
        (false, false) => {}
    }
    None
}

fn require_lists<S: 'static, T>(
    parent: &FieldRef<'_, Part<S>>,
    fields: &[Field<Part<S>, List<T>>],
    errors: &mut Vec<FieldError>,
) {
    let empty = fields.iter().map(|field| parent.at(*field)).filter(FieldRef::is_empty);
    errors.extend(empty.map(|list| list.required("must contain at least one value")));
}
