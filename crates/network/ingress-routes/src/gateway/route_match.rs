//! The conditions under which a request belongs to a rule, and the backends that it may then reach.

use std::cmp::Reverse;
use std::net::SocketAddr;
use std::sync::Arc;

use http::{HeaderName, HeaderValue, Request, header};

use super::references::{FirstProblem, GatewayProblem};
use super::spec::{GrpcMethodSpec, MatchSpec, MatchType, MethodSpec, ValueMatchSpec};
use crate::path_guard::certain_start;
use crate::path_normalization::normalize_path;
use crate::pattern::{BoundedRegex, ByteText, MatchBudget, PatternAllowance};
use crate::problem::quoted_part;
use crate::{ErrorReason, IngressBackend};

/// The backends of a rule, each with a weight above zero.
#[derive(Clone, Debug)]
pub struct WeightedBackends(pub(super) Arc<[WeightedBackend]>);

#[derive(Debug)]
pub(super) struct WeightedBackend {
    pub(super) weight: u32,
    pub(super) backend: Arc<IngressBackend>,
}

impl WeightedBackends {
    /// Picks one by a random number.
    #[must_use]
    pub fn choose(&self, random: u64) -> Option<&Arc<IngressBackend>> {
        let mut rest = random.checked_rem(self.0.iter().map(|it| u64::from(it.weight)).sum())?;
        for WeightedBackend { weight, backend } in self.0.iter() {
            match rest.checked_sub((*weight).into()) {
                Some(less) => rest = less,
                None => return Some(backend),
            }
        }
        None
    }

    /// Whether one of them has this endpoint.
    #[must_use]
    pub fn has_endpoint(&self, endpoint: SocketAddr) -> bool {
        self.0.iter().any(|it| it.backend.endpoints.binary_search(&endpoint).is_ok())
    }
}

#[derive(Debug)]
pub(super) struct RouteMatch {
    path_type: MatchType,
    /// The normalized path. For a pattern, the whole path elements with which every match starts.
    path: String,
    path_pattern: Option<Box<ValueCondition>>,
    method: Option<String>,
    headers: Vec<(HeaderName, ValueCondition)>,
    parameters: Vec<(String, ValueCondition)>,
    pub(super) backends: WeightedBackends,
    /// Whether the match or its rule is invalid. It then fails its requests, so that no other rule gets them.
    pub(super) is_invalid: bool,
}

#[derive(Debug)]
enum ValueCondition {
    Equals(String),
    Matches(BoundedRegex),
}

impl RouteMatch {
    /// Compiles a match. An invalid condition is reported and left out, so the match catches every request
    /// that its author may have meant.
    pub(super) fn new(
        spec: &MatchSpec,
        backends: WeightedBackends,
        allowance: &mut PatternAllowance,
        invalid: &mut FirstProblem,
    ) -> Self {
        let (path_type, path) = match (spec.method.as_deref(), &spec.path) {
            (Some(MethodSpec::Grpc(method)), _) => grpc_path(method),
            (_, Some(path)) => (path.kind, path.value.clone()),
            _ => (MatchType::PathPrefix, String::new()),
        };
        let (path, path_pattern) = match path_type {
            MatchType::Exact | MatchType::PathPrefix => (normalize_path(&path).into_owned(), None),
            _ => (
                literal_elements(&path).to_owned(),
                invalid.check(ValueCondition::new(path_type, &path, allowance)).map(Box::new),
            ),
        };
        let method =
            if let Some(MethodSpec::Http(name)) = spec.method.as_deref() { Some(name.clone()) } else { None };
        let headers = read_conditions(&spec.headers, allowance, invalid);
        let parameters = read_conditions(&spec.query_params, allowance, invalid);
        Self {
            path_type,
            path,
            path_pattern,
            method,
            headers,
            parameters,
            backends,
            is_invalid: invalid.get().is_some(),
        }
    }

    /// The whole elements that every matching path starts with.
    pub(super) fn prefix(&self) -> &str {
        self.path.trim_end_matches('/')
    }

    /// Gives a path that starts with [`Self::prefix`] in another case the spelling of this match.
    pub(super) fn respell(&self, path: &str) -> String {
        match path.get(self.prefix().len()..).unwrap_or_default() {
            "" => self.path.clone(),
            rest => format!("{}{rest}", self.prefix()),
        }
    }

    /// Orders matches with the same prefix.
    pub(super) fn precedence(&self) -> impl Ord + use<> {
        (self.path_type, Reverse((self.method.is_some(), self.headers.len(), self.parameters.len())))
    }

    /// Whether a request meets all conditions. `path` is normalized, and starts with [`Self::prefix`].
    pub(super) fn matches(
        &self,
        path: &str,
        request: &Request<impl Sized>,
        budget: &mut MatchBudget,
    ) -> Result<bool, ErrorReason> {
        if (self.path_type == MatchType::Exact && self.path != path)
            || self.method.as_ref().is_some_and(|method| method != request.method().as_str())
        {
            return Ok(false);
        }
        for (name, condition) in &self.headers {
            let values = Vec::from_iter(request.headers().get_all(name).iter().map(HeaderValue::as_bytes));
            let joined = values.join(if name == header::COOKIE { &b"; "[..] } else { b"," });
            budget.spend_on_scan(joined.len())?;
            if values.is_empty() || !condition.holds(&joined, budget)? {
                return Ok(false);
            }
        }
        let query = request.uri().query().unwrap_or_default().as_bytes();
        for (name, condition) in &self.parameters {
            budget.spend_on_scan(query.len())?;
            let Some((_, value)) = form_urlencoded::parse(query).find(|(key, _)| key == name) else {
                return Ok(false);
            };
            if !condition.holds(value.as_bytes(), budget)? {
                return Ok(false);
            }
        }
        self.path_pattern.as_ref().map_or(Ok(true), |pattern| pattern.holds(path.as_bytes(), budget))
    }
}

impl ValueCondition {
    fn new(kind: MatchType, value: &str, allowance: &mut PatternAllowance) -> Result<Self, GatewayProblem> {
        match kind {
            MatchType::Exact => Ok(Self::Equals(value.to_owned())),
            MatchType::RegularExpression => allowance
                .compile(&format!("^(?:{value})$"))
                .map(Self::Matches)
                .map_err(|error| GatewayProblem::unsupported(format!("{:?}: {error}", quoted_part(value)))),
            _ => Err(GatewayProblem::unsupported(
                "a match has an unknown type: use Exact or RegularExpression",
            )),
        }
    }

    fn holds(&self, value: &[u8], budget: &mut MatchBudget) -> Result<bool, ErrorReason> {
        match self {
            Self::Equals(expected) => Ok(expected.as_bytes() == value),
            Self::Matches(pattern) => budget.try_match(pattern, &ByteText::new(value.iter().copied())),
        }
    }
}

/// Compiles the conditions on headers or query parameters. Of two with the same name, only the first counts.
fn read_conditions<N: std::str::FromStr + PartialEq>(
    specs: &[ValueMatchSpec],
    allowance: &mut PatternAllowance,
    invalid: &mut FirstProblem,
) -> Vec<(N, ValueCondition)> {
    let mut conditions = Vec::with_capacity(specs.len());
    for ValueMatchSpec { kind, name, value } in specs {
        let name =
            name.parse().map_err(|_| GatewayProblem::unsupported(format!("{name:?} is not a header's name")));
        let name = invalid.check(name);
        let condition = invalid.check(ValueCondition::new(*kind, value, allowance));
        if let Some(name) = name
            && let Some(condition) = condition
            && conditions.iter().all(|(known, _)| *known != name)
        {
            conditions.push((name, condition));
        }
    }
    conditions
}

/// Turns a match of gRPC into one of the path, which is `/SERVICE/METHOD` for a call.
fn grpc_path(spec: &GrpcMethodSpec) -> (MatchType, String) {
    match (spec.kind, spec.service.as_deref(), spec.method.as_deref()) {
        (MatchType::Exact, Some(service), Some(method)) => (MatchType::Exact, format!("/{service}/{method}")),
        (MatchType::Exact, Some(service), None) => (MatchType::PathPrefix, format!("/{service}")),
        // An exact method without a service becomes a pattern too. Its name has nothing to escape.
        (_, service, method) => {
            let [service, method] = [service, method]
                .map(|it| it.unwrap_or("[^/]+").trim_start_matches('^').trim_end_matches('$'));
            (MatchType::RegularExpression, format!("/(?:{service})/(?:{method})"))
        }
    }
}

/// The whole path elements with which every match of a pattern starts.
fn literal_elements(pattern: &str) -> &str {
    let pattern = pattern.trim_start_matches('^');
    pattern[..certain_start(pattern).len()].rsplit_once('/').map_or("", |(elements, _)| elements)
}
