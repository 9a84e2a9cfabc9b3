//! Matches requests against the rules of a FlowSchema.

use serde::Deserialize;
use xebec_apimachinery::object::Object;
use xebec_model::flow_schema::SPEC;

use crate::authentication::account_name;
use crate::authorizer::contains_or_wildcard;
use crate::{AccessRequest, User};

/// The spec of a FlowSchema.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct FlowSchema {
    #[serde(skip)]
    pub(super) uid: String,
    pub(super) matching_precedence: i64,
    distinguisher_method: Option<DistinguisherMethod>,
    rules: Vec<FlowRule>,
}

#[derive(Deserialize)]
#[serde(tag = "type")]
enum DistinguisherMethod {
    ByUser,
    ByNamespace,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct FlowRule {
    subjects: Vec<FlowSubject>,
    resource_rules: Vec<TargetRule>,
    non_resource_rules: Vec<TargetRule>,
}

/// Validation ensures that exactly one field is set.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct FlowSubject {
    user: Option<SubjectName>,
    group: Option<SubjectName>,
    service_account: Option<SubjectName>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct SubjectName {
    name: String,
    namespace: String,
}

/// A rule for resources or for paths.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct TargetRule {
    verbs: Vec<String>,
    api_groups: Vec<String>,
    resources: Vec<String>,
    namespaces: Vec<String>,
    cluster_scope: bool,
    #[serde(rename = "nonResourceURLs")]
    urls: Vec<String>,
}

impl FlowSchema {
    pub(super) fn from_object(object: &Object) -> Option<Self> {
        let spec = Self::deserialize(SPEC.json(object)?).ok()?;
        Some(Self { uid: object.uid().to_owned(), ..spec })
    }

    pub(super) fn matches(&self, user: &User, request: &AccessRequest<'_>) -> bool {
        self.rules.iter().any(|rule| {
            let targets =
                if request.path.is_empty() { &rule.resource_rules } else { &rule.non_resource_rules };
            rule.subjects.iter().any(|subject| subject.matches(user))
                && targets.iter().any(|target| target.matches(request))
        })
    }

    /// What tells the flows of this schema apart.
    pub(super) fn distinguisher<'a>(&self, user: &'a User, request: &AccessRequest<'a>) -> &'a str {
        match self.distinguisher_method {
            Some(DistinguisherMethod::ByUser) => &user.name,
            Some(DistinguisherMethod::ByNamespace) => request.namespace,
            None => "",
        }
    }
}

impl FlowSubject {
    fn matches(&self, user: &User) -> bool {
        let is_account = |subject: &SubjectName| {
            let account = account_name(&user.name);
            account.is_some_and(|(namespace, name)| subject.namespace == namespace && subject.matches(name))
        };
        self.user.as_ref().is_some_and(|subject| subject.matches(&user.name))
            || self.group.as_ref().is_some_and(|group| group.name == "*" || user.is_in(&group.name))
            || self.service_account.as_ref().is_some_and(is_account)
    }
}

impl SubjectName {
    fn matches(&self, name: &str) -> bool {
        self.name == "*" || self.name == name
    }
}

impl TargetRule {
    fn matches(&self, request: &AccessRequest<'_>) -> bool {
        if !contains_or_wildcard(&self.verbs, request.verb) {
            return false;
        }
        if !request.path.is_empty() {
            return self.urls.iter().any(|url| url == request.path || is_below(url, request.path));
        }
        let is_in_scope = match request.namespace {
            "" => self.cluster_scope,
            namespace => contains_or_wildcard(&self.namespaces, namespace),
        };
        is_in_scope
            && contains_or_wildcard(&self.api_groups, request.group)
            && contains_or_wildcard(&self.resources, request.resource)
    }
}

/// Unlike in RBAC, a URL covers the paths below it even without a `*`.
fn is_below(url: &str, path: &str) -> bool {
    path.strip_prefix(url.trim_end_matches(['*', '/'])).is_some_and(|rest| rest.starts_with('/'))
}
