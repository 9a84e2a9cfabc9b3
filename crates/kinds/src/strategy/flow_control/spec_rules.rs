//! Validates the specs of FlowSchemas and PriorityLevelConfigurations.

use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;

use crate::field_ref::FieldRef;

const VERBS: &[&str] =
    &["*", "create", "delete", "deletecollection", "get", "list", "patch", "proxy", "update", "watch"];
const MAX_PRECEDENCE: i64 = 10_000;
const MAX_QUEUES: i64 = 10_000_000;

pub(super) fn validate_schema(object: &Object) -> Vec<FieldError> {
    let (spec, mut errors) = (FieldRef::field(object, "spec"), Vec::new());
    let precedence = spec.key("matchingPrecedence");
    validate_range(&precedence, 1, MAX_PRECEDENCE, &mut errors);
    if precedence.int() == Some(1) && object.name() != "exempt" {
        errors.push(precedence.invalid("only the schema named 'exempt' may have matchingPrecedence 1"));
    }
    if spec.key("distinguisherMethod").is_set() {
        spec.key("distinguisherMethod").key("type").require_one_of(&["ByNamespace", "ByUser"], &mut errors);
    }
    spec.key("priorityLevelConfiguration").key("name").require(name::dns_subdomain, &mut errors);
    spec.items("rules").iter().for_each(|rule| validate_rule(rule, &mut errors));
    errors
}

fn validate_rule(rule: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    require_lists(rule, &["subjects"], errors);
    rule.items("subjects").iter().for_each(|subject| validate_subject(subject, errors));
    if rule.key("resourceRules").is_empty() && rule.key("nonResourceRules").is_empty() {
        errors.push(rule.required("at least one of resourceRules and nonResourceRules has to be non-empty"));
    }
    for target in rule.items("resourceRules") {
        require_lists(&target, &["verbs", "apiGroups", "resources"], errors);
        target.items("verbs").iter().for_each(|verb| verb.require_one_of(VERBS, errors));
        if target.key("namespaces").is_empty() && !target.key("clusterScope").is_true() {
            let detail = "resource rules that are not cluster scoped must supply at least one namespace";
            errors.push(target.key("namespaces").required(detail));
        }
    }
    for target in rule.items("nonResourceRules") {
        require_lists(&target, &["verbs", "nonResourceURLs"], errors);
        let is_url =
            |url: &str| url == "*" || url.starts_with('/') && !url.trim_end_matches("/*").contains('*');
        let wrong = target.items("nonResourceURLs").into_iter().filter(|url| !is_url(url.text()));
        errors.extend(wrong.map(|url| url.invalid("must start with '/', and only its end may be '/*'")));
    }
}

fn validate_subject(subject: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let members = [("Group", "group"), ("ServiceAccount", "serviceAccount"), ("User", "user")];
    subject.key("kind").require_one_of(&members.map(|(kind, _)| kind), errors);
    for (kind, field) in members {
        let Some(member) = union_member(subject, "kind", kind, field, errors) else { continue };
        member.key("name").require(|_| Ok(()), errors);
        if kind == "ServiceAccount" {
            member.key("namespace").require(name::dns_label, errors);
        }
    }
}

pub(super) fn validate_level(object: &Object) -> Vec<FieldError> {
    let (spec, mut errors) = (FieldRef::field(object, "spec"), Vec::new());
    spec.key("type").require_one_of(&["Exempt", "Limited"], &mut errors);
    if (spec.text_of("type") == "Exempt") != (object.name() == "exempt") {
        errors.push(spec.key("type").invalid("must be 'Exempt' if and only if `name` is 'exempt'"));
    }
    for limits in [spec.key("limited"), spec.key("exempt")] {
        limits.key("nominalConcurrencyShares").validate_not_negative(&mut errors);
        limits.key("borrowingLimitPercent").validate_not_negative(&mut errors);
        validate_range(&limits.key("lendablePercent"), 0, 100, &mut errors);
    }
    let Some(limited) = union_member(&spec, "type", "Limited", "limited", &mut errors) else { return errors };
    let response = limited.key("limitResponse");
    response.key("type").require_one_of(&["Queue", "Reject"], &mut errors);
    if let Some(queuing) = union_member(&response, "type", "Queue", "queuing", &mut errors) {
        validate_range(&queuing.key("queues"), 1, MAX_QUEUES, &mut errors);
        validate_range(&queuing.key("handSize"), 1, queuing.key("queues").int().unwrap_or(1), &mut errors);
        queuing.key("queueLengthLimit").validate_at_least(1, &mut errors);
    }
    errors
}

/// The field that must be set exactly if the field `tag` has this value.
fn union_member<'a>(
    union: &FieldRef<'a>,
    tag: &str,
    value: &str,
    field: &str,
    errors: &mut Vec<FieldError>,
) -> Option<FieldRef<'a>> {
    let member = union.key(field);
    match (union.text_of(tag) == value, member.is_set()) {
        (true, true) => return Some(member),
        (true, false) => errors.push(member.required(&format!("must be set if {tag} is {value}"))),
        (false, true) => errors.push(member.forbidden(&format!("must not be set unless {tag} is {value}"))),
        (false, false) => {}
    }
    None
}

fn require_lists(parent: &FieldRef<'_>, fields: &[&str], errors: &mut Vec<FieldError>) {
    let empty = fields.iter().map(|field| parent.key(field)).filter(FieldRef::is_empty);
    errors.extend(empty.map(|list| list.required("must contain at least one value")));
}

fn validate_range(field: &FieldRef<'_>, min: i64, max: i64, errors: &mut Vec<FieldError>) {
    if field.int().is_some_and(|number| !(min..=max).contains(&number)) {
        errors.push(field.invalid(&format!("must be between {min} and {max}, inclusive")));
    }
}
