//! Decides which requests a webhook, policy or binding applies to, by its rules and label selectors.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::{
    MatchPolicy, MatchResources, RuleWithOperations, Webhook, match_resources, object, rule_with_operations,
    webhook,
};

use crate::{AdmissionRequest, ServedVersion};

/// The rules and selectors of a webhook, policy or binding.
#[derive(Debug)]
pub struct RequestMatcher {
    /// `None` for a binding that leaves the choice to its policy.
    rules: Option<Vec<ResourceRule>>,
    exclusions: Vec<ResourceRule>,
    /// Whether a rule for one version also covers requests in the others.
    matches_equivalent: bool,
    namespace_selector: LabelSelector,
    object_selector: LabelSelector,
}

/// The objects whose labels the selectors test.
#[derive(Clone, Copy, Debug, Default)]
pub struct SelectedObjects<'a> {
    /// The request's Namespace. Without one, every namespace selector matches.
    pub namespace: Option<&'a Object>,
    /// The new object.
    pub object: Option<&'a Object>,
    /// The stored object.
    pub old_object: Option<&'a Object>,
}

#[derive(Debug)]
struct ResourceRule {
    operations: Vec<String>,
    groups: Vec<String>,
    versions: Vec<String>,
    resources: Vec<String>,
    names: Vec<String>,
    scope: String,
}

impl RequestMatcher {
    pub(crate) fn for_webhook(hook: &Webhook) -> Self {
        Self {
            rules: Some(webhook::RULES.get(hook).map(ResourceRule::new).collect()),
            exclusions: Vec::new(),
            matches_equivalent: !webhook::MATCH_POLICY.is(hook, MatchPolicy::Exact),
            namespace_selector: webhook::NAMESPACE_SELECTOR.get(hook).parse(),
            object_selector: webhook::OBJECT_SELECTOR.get(hook).parse(),
        }
    }

    pub(crate) fn for_policy(resources: &MatchResources) -> Self {
        Self {
            rules: Some(match_resources::RESOURCE_RULES.get(resources).map(ResourceRule::new).collect()),
            exclusions: match_resources::EXCLUDE_RESOURCE_RULES
                .get(resources)
                .map(ResourceRule::new)
                .collect(),
            matches_equivalent: !match_resources::MATCH_POLICY.is(resources, MatchPolicy::Exact),
            namespace_selector: match_resources::NAMESPACE_SELECTOR.get(resources).parse(),
            object_selector: match_resources::OBJECT_SELECTOR.get(resources).parse(),
        }
    }

    /// Compiles the `matchResources` of a binding.
    pub(crate) fn for_binding(resources: &MatchResources) -> Self {
        let mut matcher = Self::for_policy(resources);
        matcher.rules.take_if(|rules| rules.is_empty());
        matcher
    }

    /// Whether a rule names this resource. If none does, no request for it matches.
    #[must_use]
    pub fn names_resource(&self, resource: &str, subresource: &str) -> bool {
        let is_named = |rule: &ResourceRule| rule.names_resource(resource, subresource);
        self.rules.as_ref().is_none_or(|rules| rules.iter().any(is_named))
    }

    /// If the request matches, the index in [`AdmissionRequest::versions`] of the version to show it in.
    #[must_use]
    pub fn find_version(&self, request: &AdmissionRequest, objects: SelectedObjects<'_>) -> Option<usize> {
        let version = match &self.rules {
            Some(rules) => self.find_in_rules(rules, request)?,
            None => 0,
        };
        (self.find_in_rules(&self.exclusions, request).is_none() && self.selects(objects)).then_some(version)
    }

    /// The requested version wins. Among the others, the order of the rules decides.
    fn find_in_rules(&self, rules: &[ResourceRule], request: &AdmissionRequest) -> Option<usize> {
        let rules = rules.iter().filter(|rule| rule.covers(request));
        let found = rules.filter_map(|rule| request.versions.iter().position(|at| rule.names_version(at)));
        found.min_by_key(|version| *version != 0).filter(|version| *version == 0 || self.matches_equivalent)
    }

    fn selects(&self, objects: SelectedObjects<'_>) -> bool {
        // The options of a connection cannot have labels, so that even `DoesNotExist` does not match.
        let is_selected =
            |object: &Object| object::METADATA.is_set(object) && self.object_selector.matches(object);
        objects.namespace.is_none_or(|namespace| self.namespace_selector.matches(namespace))
            && (self.object_selector.is_empty()
                || objects.object.is_some_and(is_selected)
                || objects.old_object.is_some_and(is_selected))
    }

    /// Whether a rule names this resource without wildcards.
    #[must_use]
    pub fn names_literally(&self, group: &str, version: &str, resource: &str) -> bool {
        let has = |names: &[String], wanted: &str| names.iter().any(|name| name == wanted);
        let mut rules = self.rules.iter().flatten();
        rules.any(|rule| {
            has(&rule.resources, resource) && has(&rule.groups, group) && has(&rule.versions, version)
        })
    }
}

impl ResourceRule {
    fn new(rule: &RuleWithOperations) -> Self {
        use rule_with_operations::{API_GROUPS, API_VERSIONS, OPERATIONS, RESOURCE_NAMES, RESOURCES, SCOPE};
        let [operations, groups, versions, resources, names] =
            [OPERATIONS, API_GROUPS, API_VERSIONS, RESOURCES, RESOURCE_NAMES]
                .map(|list| list.get(rule).map(str::to_owned).collect());
        Self { operations, groups, versions, resources, names, scope: SCOPE.get(rule).to_owned() }
    }

    fn covers(&self, request: &AdmissionRequest) -> bool {
        let scope = if request.namespaced { "Namespaced" } else { "Cluster" };
        self.names_resource(&request.resource, &request.subresource)
            && any_matches(&self.operations, request.operation.as_str())
            && (self.scope.is_empty() || pattern_matches(&self.scope, scope))
            && (self.names.is_empty() || self.names.contains(&request.name))
    }

    fn names_resource(&self, resource: &str, subresource: &str) -> bool {
        self.resources.iter().any(|pattern| {
            let (parent, child) = pattern.split_once('/').unwrap_or((pattern, ""));
            pattern_matches(parent, resource) && pattern_matches(child, subresource)
        })
    }

    fn names_version(&self, served: &ServedVersion) -> bool {
        any_matches(&self.groups, &served.group) && any_matches(&self.versions, &served.version)
    }
}

fn pattern_matches(pattern: &str, name: &str) -> bool {
    pattern == "*" || pattern == name
}

fn any_matches(patterns: &[String], name: &str) -> bool {
    patterns.iter().any(|pattern| pattern_matches(pattern, name))
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;
    use crate::Operation;

    /// An update of `widgets/SUBRESOURCE` in v1, which are also served in v2 and v3.
    fn request(subresource: &str) -> AdmissionRequest {
        let served = |version: &str| ServedVersion { group: "example.com".into(), version: version.into() };
        AdmissionRequest {
            operation: Operation::Update,
            versions: ["v1", "v2", "v3"].map(served).into(),
            resource: "widgets".into(),
            subresource: subresource.into(),
            namespaced: true,
            namespace: "default".into(),
            name: "a".into(),
            user_info: Value::Null,
            dry_run: false,
            options: Value::Null,
        }
    }

    /// A rule for all resources, with one field replaced.
    fn rule(field: &str, value: Value) -> Value {
        let mut rule =
            json!({"operations": ["*"], "apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*"]});
        rule[field] = value;
        rule
    }

    fn find(parent: &Value, subresource: &str) -> Option<usize> {
        RequestMatcher::for_webhook(Webhook::from_json(parent))
            .find_version(&request(subresource), SelectedObjects::default())
    }

    #[test]
    fn every_field_of_a_rule_must_match() {
        for (field, matching, other) in [
            ("operations", json!(["CREATE", "UPDATE"]), json!(["CREATE"])),
            ("apiGroups", json!(["example.com"]), json!([""])),
            ("apiVersions", json!(["v1"]), json!(["v4"])),
            ("resources", json!(["widgets"]), json!(["widgets/status"])),
            ("resourceNames", json!(["a"]), json!(["*"])),
            ("scope", json!("Namespaced"), json!("Cluster")),
        ] {
            assert_eq!(find(&json!({"rules": [rule(field, matching)]}), ""), Some(0), "{field}");
            assert_eq!(find(&json!({"rules": [rule(field, other)]}), ""), None, "{field}");
        }
    }

    #[test]
    fn subresources_need_their_own_pattern() {
        let matches =
            |pattern| find(&json!({"rules": [rule("resources", json!([pattern]))]}), "scale").is_some();
        assert_eq!(["*/*", "*/scale", "widgets/*", "widgets/scale"].map(matches), [true; 4]);
        assert_eq!(["*", "widgets", "*/status", "pods/*"].map(matches), [false; 4]);
    }

    #[test]
    fn equivalent_versions_match_in_the_order_of_the_rules() {
        let [v1, v2, v3] = ["v1", "v2", "v3"].map(|version| rule("apiVersions", json!([version])));
        assert_eq!(find(&json!({"rules": [v3, v2]}), ""), Some(2));
        assert_eq!(find(&json!({"rules": [v3, v1]}), ""), Some(0));
        assert_eq!(find(&json!({"rules": [v3], "matchPolicy": "Exact"}), ""), None);
        let excluding = json!({"resourceRules": [v1], "excludeResourceRules": [v2]}).into();
        let matcher = RequestMatcher::for_policy(&excluding);
        assert_eq!(matcher.find_version(&request(""), SelectedObjects::default()), None);
        assert_eq!(find(&json!({}), ""), None);
    }

    #[test]
    fn selectors_test_the_namespace_and_either_object() {
        let unmarked = json!({"matchExpressions": [{"key": "skip", "operator": "DoesNotExist"}]});
        let matcher = RequestMatcher::for_binding(
            &json!({"namespaceSelector": unmarked, "objectSelector": unmarked}).into(),
        );
        let [plain, marked, options] =
            [json!({"metadata": {}}), json!({"metadata": {"labels": {"skip": ""}}}), json!({})]
                .map(|value| Object::from_typed(&value));
        for (namespace, object, old_object, expected) in [
            (None, Some(&plain), None, true),
            (Some(&plain), Some(&marked), Some(&plain), true),
            (Some(&marked), Some(&plain), None, false),
            (None, None, Some(&marked), false),
            (None, Some(&options), None, false),
        ] {
            let objects = SelectedObjects { namespace, object, old_object };
            assert_eq!(matcher.find_version(&request(""), objects).is_some(), expected, "{objects:?}");
        }
    }
}
