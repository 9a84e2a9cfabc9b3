//! The audit policy: the first rule that matches a request decides how much of it is logged.

use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use xebec_model::policy_rule::matches_resource;
use xebec_schema::text_format::yaml;

use crate::authorizer::matches_path;
use crate::{AccessRequest, User};

const API_VERSION: &str = "audit.k8s.io/v1";

/// How much of a request is logged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum AuditLevel {
    None,
    Metadata,
    Request,
    RequestResponse,
}

/// When an event is written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum AuditStage {
    RequestReceived,
    ResponseStarted,
    ResponseComplete,
    Panic,
}

/// What the policy says about one request.
pub(super) struct AuditDecision {
    pub(super) level: AuditLevel,
    pub(super) omitted_stages: Vec<AuditStage>,
    pub(super) omits_managed_fields: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct AuditPolicy {
    api_version: String,
    kind: String,
    #[serde(rename = "metadata")]
    _metadata: IgnoredAny,
    rules: Vec<AuditRule>,
    omit_stages: Vec<AuditStage>,
    omit_managed_fields: bool,
}

/// An empty list matches everything.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct AuditRule {
    level: Option<AuditLevel>,
    users: Vec<String>,
    user_groups: Vec<String>,
    verbs: Vec<String>,
    resources: Vec<GroupResources>,
    namespaces: Vec<String>,
    #[serde(rename = "nonResourceURLs")]
    urls: Vec<String>,
    omit_stages: Vec<AuditStage>,
    omit_managed_fields: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct GroupResources {
    group: String,
    resources: Vec<String>,
    resource_names: Vec<String>,
}

impl AuditPolicy {
    /// Parses and validates YAML or JSON.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let policy: Self = yaml::deserialize(text).map_err(|error| error.to_string())?;
        if policy.api_version != API_VERSION || policy.kind != "Policy" {
            return Err(format!("the file must have `apiVersion: {API_VERSION}` and `kind: Policy`"));
        }
        if policy.rules.is_empty() {
            return Err("rules: add at least one, such as `- level: Metadata`".to_owned());
        }
        for (index, rule) in policy.rules.iter().enumerate() {
            rule.check().map_err(|why| format!("rules[{index}].{why}"))?;
        }
        Ok(policy)
    }

    pub(super) fn decide(&self, user: &User, request: &AccessRequest<'_>) -> AuditDecision {
        let unmatched = AuditRule::default();
        let rule = self.rules.iter().find(|rule| rule.matches(user, request)).unwrap_or(&unmatched);
        AuditDecision {
            level: rule.level.unwrap_or(AuditLevel::None),
            omitted_stages: [&self.omit_stages[..], &rule.omit_stages[..]].concat(),
            omits_managed_fields: rule.omit_managed_fields.unwrap_or(self.omit_managed_fields),
        }
    }
}

impl AuditRule {
    fn check(&self) -> Result<(), &'static str> {
        let is_url =
            |url: &String| url == "*" || url.starts_with('/') && !url.trim_end_matches('*').contains('*');
        if self.level.is_none() {
            Err("level: set it to None, Metadata, Request or RequestResponse")
        } else if !self.urls.is_empty() && self.is_for_resources() {
            Err("nonResourceURLs: rules cannot apply to both regular resources and non-resource URLs")
        } else if !self.urls.iter().all(is_url) {
            Err("nonResourceURLs: each must begin with '/', and only its end may be '*'")
        } else if self.resources.iter().any(|entry| entry.group.contains('/')) {
            Err("resources: write the group without a version")
        } else if self
            .resources
            .iter()
            .any(|entry| entry.resources.is_empty() && !entry.resource_names.is_empty())
        {
            Err("resources: using resourceNames requires at least one resource")
        } else {
            Ok(())
        }
    }

    fn is_for_resources(&self) -> bool {
        !self.resources.is_empty() || !self.namespaces.is_empty()
    }

    fn matches(&self, user: &User, request: &AccessRequest<'_>) -> bool {
        let has_target = if request.path.is_empty() {
            self.urls.is_empty()
                && is_empty_or_any(&self.namespaces, |namespace| namespace == request.namespace)
                && is_empty_or_any(&self.resources, |entry| entry.matches(request))
        } else {
            !self.is_for_resources() && is_empty_or_any(&self.urls, |url| matches_path(url, request.path))
        };
        has_target
            && is_empty_or_any(&self.users, |name| *name == user.name)
            && is_empty_or_any(&self.user_groups, |group| user.is_in(group))
            && is_empty_or_any(&self.verbs, |verb| verb == request.verb)
    }
}

impl GroupResources {
    fn matches(&self, request: &AccessRequest<'_>) -> bool {
        let plural = request.resource.split('/').next();
        let has_resource = |pattern: &String| {
            matches_resource(pattern, request.resource) || pattern.strip_suffix("/*") == plural
        };
        (self.group == "*" || self.group == request.group)
            && is_empty_or_any(&self.resources, has_resource)
            && is_empty_or_any(&self.resource_names, |name| name == request.name)
    }
}

fn is_empty_or_any<T>(list: &[T], matches: impl Fn(&T) -> bool) -> bool {
    list.is_empty() || list.iter().any(matches)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(rules: &str) -> Result<AuditPolicy, String> {
        AuditPolicy::parse(&format!("{{apiVersion: {API_VERSION}, kind: Policy, rules: [{rules}]}}"))
    }

    #[test]
    fn first_matching_rule_decides() {
        let rules = "{level: None, userGroups: [bots]}, {level: Request, nonResourceURLs: ['/api*']},
            {level: RequestResponse, verbs: [get], namespaces: [a], resources: [{resources: ['pods/*']}]},
            {level: Metadata, resources: [{group: apps, resources: ['*/scale'], resourceNames: [web]}]}";
        let policy = parse(rules).expect("valid");
        let bot = User { groups: vec!["bots".into()], ..User::default() };
        for (request, level) in [
            (AccessRequest::for_path("get", "/apis"), AuditLevel::Request),
            (AccessRequest::for_path("get", "/version"), AuditLevel::None),
            (AccessRequest::new("get", "", "pods/log", "a", "x"), AuditLevel::RequestResponse),
            (AccessRequest::new("get", "", "pods/log", "b", "x"), AuditLevel::None),
            (AccessRequest::new("delete", "", "pods", "a", "x"), AuditLevel::None),
            (AccessRequest::new("get", "apps", "deployments/scale", "a", "web"), AuditLevel::Metadata),
            (AccessRequest::new("get", "apps", "deployments/scale", "a", "db"), AuditLevel::None),
        ] {
            assert_eq!(policy.decide(&User::default(), &request).level, level, "{request:?}");
            assert_eq!(policy.decide(&bot, &request).level, AuditLevel::None);
        }
    }

    #[test]
    fn errors_name_the_field() {
        for (rules, expected) in [
            ("", "rules: add at least one"),
            ("{verbs: [get]}", "rules[0].level: set it"),
            ("{level: All}", "rules[0].level: unknown variant `All`"),
            ("{level: None, user: [a]}", "unknown field `user`"),
            ("{level: None, nonResourceURLs: [api]}", "rules[0].nonResourceURLs: each must begin"),
            ("{level: None, resources: [{group: apps/v1}]}", "rules[0].resources: write the group"),
        ] {
            let error = parse(rules).expect_err(rules);
            assert!(error.contains(expected), "{error}");
        }
    }
}
