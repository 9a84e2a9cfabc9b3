//! The five kinds of routes. Each has a part of these fields.

use serde::{Deserialize, Serialize};
use xebec_json::Value;

use super::{ObjectReference, ResourceIdentity};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RouteSpec {
    pub(crate) parent_refs: Vec<ObjectReference>,
    pub(crate) hostnames: Vec<String>,
    pub(crate) rules: Vec<RuleSpec>,
}

impl RouteSpec {
    /// The namespace and name of each backend and mirror.
    pub(in crate::gateway) fn service_names<'a>(
        &'a self,
        route: &'a ResourceIdentity,
    ) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.rules.iter().flat_map(move |rule| {
            let filters = rule.filters.iter().chain(rule.backend_refs.iter().flat_map(|it| &it.filters));
            let mirrors = filters.filter_map(|filter| Some(&filter.request_mirror.as_ref()?.backend_ref));
            let backends = rule.backend_refs.iter().map(|it| &it.reference);
            backends.chain(mirrors).map(move |it| it.target(route))
        })
    }

    /// Whether it has a wildcard or no host name, and so may serve hosts that it does not name.
    pub(crate) fn is_wide(&self) -> bool {
        let is_exact = |name: &String| name.starts_with(|first: char| first.is_ascii_alphanumeric());
        self.hostnames.is_empty() || !self.hostnames.iter().all(is_exact)
    }
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSpec {
    pub(crate) matches: Vec<MatchSpec>,
    pub(crate) filters: Vec<FilterSpec>,
    pub(crate) backend_refs: Vec<BackendSpec>,
    pub(crate) timeouts: Option<Box<TimeoutsSpec>>,
    pub(crate) retry: Option<Box<RetrySpec>>,
    pub(crate) session_persistence: Option<Box<Value>>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct MatchSpec {
    pub(crate) path: Option<ValueMatchSpec>,
    pub(crate) method: Option<Box<MethodSpec>>,
    pub(crate) headers: Vec<ValueMatchSpec>,
    pub(crate) query_params: Vec<ValueMatchSpec>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ValueMatchSpec {
    #[serde(rename = "type")]
    pub(crate) kind: MatchType,
    pub(crate) name: String,
    pub(crate) value: String,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct GrpcMethodSpec {
    #[serde(rename = "type")]
    pub(crate) kind: MatchType,
    pub(crate) service: Option<String>,
    pub(crate) method: Option<String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BackendSpec {
    #[serde(flatten)]
    pub(crate) reference: ObjectReference,
    pub(crate) weight: u32,
    pub(crate) filters: Vec<FilterSpec>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct TimeoutsSpec {
    pub(crate) request: Option<String>,
    pub(crate) backend_request: Option<String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RetrySpec {
    pub(crate) codes: Vec<u16>,
    pub(crate) attempts: Option<i64>,
    pub(crate) backoff: Option<String>,
}

/// A filter of a rule or a backend. Only the field that belongs to its type is set.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct FilterSpec {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) request_header_modifier: Option<Box<HeaderEditsSpec>>,
    pub(crate) response_header_modifier: Option<Box<HeaderEditsSpec>>,
    pub(crate) request_redirect: Option<Box<UrlChangeSpec>>,
    pub(crate) url_rewrite: Option<Box<UrlChangeSpec>>,
    pub(crate) request_mirror: Option<Box<MirrorSpec>>,
    pub(crate) cors: Option<Box<CorsSpec>>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HeaderEditsSpec {
    pub(crate) set: Vec<HeaderSpec>,
    pub(crate) add: Vec<HeaderSpec>,
    pub(crate) remove: Vec<String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HeaderSpec {
    pub(crate) name: String,
    pub(crate) value: String,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct UrlChangeSpec {
    pub(crate) scheme: Option<String>,
    pub(crate) hostname: Option<String>,
    pub(crate) port: Option<u16>,
    pub(crate) path: PathChangeSpec,
    pub(crate) status_code: u16,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PathChangeSpec {
    pub(crate) replace_full_path: Option<String>,
    pub(crate) replace_prefix_match: Option<String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct MirrorSpec {
    pub(crate) backend_ref: ObjectReference,
    pub(crate) percent: Option<u32>,
    pub(crate) fraction: Option<FractionSpec>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct FractionSpec {
    pub(crate) numerator: u32,
    pub(crate) denominator: u32,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct CorsSpec {
    pub(crate) allow_origins: Vec<String>,
    pub(crate) allow_methods: Vec<String>,
    pub(crate) allow_headers: Vec<String>,
    pub(crate) expose_headers: Vec<String>,
    pub(crate) allow_credentials: bool,
    pub(crate) max_age: u32,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum MethodSpec {
    Http(String),
    Grpc(GrpcMethodSpec),
}

/// How a value is compared. The variants are in the order of precedence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum MatchType {
    #[default]
    Exact,
    RegularExpression,
    PathPrefix,
    #[serde(other)]
    Unknown,
}
