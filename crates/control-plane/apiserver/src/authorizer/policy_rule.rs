//! [`PolicyRule`]: one rule of a role. Matching a request does not get slower with the length of its lists.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Items, Text};
use xebec_model::{policy_rule, role};

use super::AccessRequest;

/// A rule of a role.
#[derive(Debug)]
pub(crate) struct PolicyRule {
    pub(crate) verbs: RuleValues,
    pub(crate) groups: RuleValues,
    pub(crate) resources: RuleValues,
    pub(crate) names: RuleValues,
    pub(crate) urls: RuleValues,
}

impl PolicyRule {
    /// The rules of a Role or ClusterRole.
    pub(crate) fn from_role(role: &Object) -> Vec<Self> {
        role::RULES.get(role).map(Self::parse).collect()
    }

    pub(crate) fn parse(rule: &xebec_model::PolicyRule) -> Self {
        Self {
            verbs: RuleValues::parse(policy_rule::VERBS.get(rule)),
            groups: RuleValues::parse(policy_rule::API_GROUPS.get(rule)),
            resources: RuleValues::parse(policy_rule::RESOURCES.get(rule)),
            names: RuleValues::parse(policy_rule::RESOURCE_NAMES.get(rule)),
            urls: RuleValues::parse(policy_rule::NON_RESOURCE_URLS.get(rule)),
        }
    }

    pub(super) fn allows(&self, query: &RuleQuery<'_>) -> bool {
        let RuleQuery { request, name, subresource_pattern } = query;
        if !self.verbs.admits(request.verb) {
            return false;
        }
        if !request.path.is_empty() {
            return self.urls.iter().any(|url| matches_path(url, request.path));
        }
        self.groups.admits(request.group)
            && (self.resources.admits(request.resource)
                || subresource_pattern.as_ref().is_some_and(|pattern| self.resources.contains(pattern)))
            && (self.names.is_empty() || self.names.contains(name))
    }
}

/// A request, with what all rules need of it computed once.
pub(super) struct RuleQuery<'a> {
    request: &'a AccessRequest<'a>,
    name: String,
    subresource_pattern: Option<String>,
}

impl<'a> RuleQuery<'a> {
    pub(super) fn new(request: &'a AccessRequest<'a>) -> Self {
        let subresource_pattern = subresource_pattern(request.resource);
        Self { request, name: request.object_name(), subresource_pattern }
    }
}

/// One list of a rule, in the order of its author, with an index for searching.
#[derive(Debug)]
pub(crate) struct RuleValues {
    values: Box<[Box<str>]>,
    /// The positions of the distinct values, ordered by value.
    sorted: Box<[usize]>,
    has_wildcard: bool,
}

impl RuleValues {
    fn parse(texts: Items<'_, Text>) -> Self {
        let values: Box<[Box<str>]> = texts.map(Box::from).collect();
        let mut sorted: Vec<usize> = (0..values.len()).collect();
        sorted.sort_unstable_by_key(|position| &values[*position]);
        sorted.dedup_by_key(|position| &values[*position]);
        let has_wildcard = values.iter().any(|value| &**value == "*");
        Self { values, sorted: sorted.into(), has_wildcard }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &str> {
        self.values.iter().map(|value| &**value)
    }

    /// Each value once, in order.
    pub(super) fn distinct(&self) -> impl ExactSizeIterator<Item = &str> {
        self.sorted.iter().map(|position| &*self.values[*position])
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    pub(super) fn has_wildcard(&self) -> bool {
        self.has_wildcard
    }

    pub(super) fn contains(&self, value: &str) -> bool {
        self.sorted.binary_search_by_key(&value, |position| &*self.values[*position]).is_ok()
    }

    /// Whether a value is a pattern such as `*/scale`.
    pub(super) fn has_subresource_pattern(&self) -> bool {
        let first = self.sorted.partition_point(|position| &*self.values[*position] < "*/");
        self.sorted.get(first).is_some_and(|position| self.values[*position].starts_with("*/"))
    }

    fn admits(&self, value: &str) -> bool {
        self.has_wildcard || self.contains(value)
    }
}

/// The pattern that matches the subresource of a resource: `*/scale` for `deployments/scale`.
pub(super) fn subresource_pattern(resource: &str) -> Option<String> {
    resource.split_once('/').map(|(_, subresource)| format!("*/{subresource}"))
}

/// Whether a list contains a value or `*`.
pub(crate) fn contains_or_wildcard(list: &[String], value: &str) -> bool {
    list.iter().any(|found| found == "*" || found == value)
}

/// A trailing `*` matches everything below the path.
pub(crate) fn matches_path(pattern: &str, path: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == path, |start| path.starts_with(start))
}
