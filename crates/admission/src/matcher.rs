//! Decides which requests a webhook, policy or binding applies to, by its rules and label selectors.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;

use crate::fields::{items, text, texts};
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
    /// Compiles the fields of `parent`, whose list of rules is called `rules_field`.
    pub(crate) fn new(parent: &Value, rules_field: &str) -> Self {
        let rules = |field: &str| -> Vec<_> { items(&parent[field]).map(ResourceRule::new).collect() };
        Self {
            rules: Some(rules(rules_field)),
            exclusions: rules("excludeResourceRules"),
            matches_equivalent: parent["matchPolicy"] != "Exact",
            namespace_selector: LabelSelector::from_object(&parent["namespaceSelector"]),
            object_selector: LabelSelector::from_object(&parent["objectSelector"]),
        }
    }

    /// Compiles the `matchResources` of a binding.
    pub(crate) fn for_binding(resources: &Value) -> Self {
        let mut matcher = Self::new(resources, "resourceRules");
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
            |object: &Object| object.get(&["metadata"]).is_some() && self.object_selector.matches(object);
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
    fn new(rule: &Value) -> Self {
        Self {
            operations: texts(&rule["operations"]),
            groups: texts(&rule["apiGroups"]),
            versions: texts(&rule["apiVersions"]),
            resources: texts(&rule["resources"]),
            names: texts(&rule["resourceNames"]),
            scope: text(&rule["scope"]).to_owned(),
        }
    }

    /// Whether everything but the group and version matches.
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
    use serde_json::json;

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
        RequestMatcher::new(parent, "rules").find_version(&request(subresource), SelectedObjects::default())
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
        assert_eq!(find(&json!({"rules": [v1], "excludeResourceRules": [v2]}), ""), None);
        assert_eq!(find(&json!({}), ""), None);
    }

    #[test]
    fn selectors_test_the_namespace_and_either_object() {
        let unmarked = json!({"matchExpressions": [{"key": "skip", "operator": "DoesNotExist"}]});
        let matcher =
            RequestMatcher::for_binding(&json!({"namespaceSelector": unmarked, "objectSelector": unmarked}));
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
