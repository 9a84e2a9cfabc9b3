//! Explains an Ingress whose requests do not get to the program as their clients meant them: no rule has the path, or the
//! client's address is not allowed.
//!
//! A scanner causes the same counts. So they are a problem only while no request at all is served.

use xebec_apimachinery::object::Object;
use xebec_ingress_routes::{NGINX_PREFIX, PathSyntax, only_redirects};
use xebec_model::ingress::spec::RULES;
use xebec_model::{HttpIngressPath, PathType, http_ingress_path, ingress_rule};
use xebec_traffic::{IngressFault, RequestOutcome};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{list, uncapitalized};

/// A person who tries a site asks for its page and its icon, and tries again.
const MIN_REQUESTS: u64 = 3;
const SOURCE_RANGE_KEYS: [&str; 3] =
    ["allowlist-source-range", "whitelist-source-range", "denylist-source-range"];
/// What a path has only by mistake, unless it is a regular expression.
const PATTERN_MARKS: [char; 3] = ['*', '(', '['];

pub(crate) fn explain(facts: &ClusterFacts, ingress: &Object) -> Option<Explanation> {
    let requests = facts.traffic.as_deref()?.requests_in(ingress.namespace());
    let total = |routes: &[&str], is_counted: &dyn Fn(RequestOutcome) -> bool| -> u64 {
        let own = requests
            .iter()
            .filter(|it| routes.contains(&it.key.route.as_str()) && is_counted(it.key.outcome));
        own.map(|series| u64::from(series.total_after(0).count)).sum()
    };
    let own = [ingress.name()];
    let answered = total(&own, &|outcome| outcome.fault.is_none());
    let redirected =
        total(&own, &|outcome| outcome.fault.is_none() && matches!(outcome.status, 301 | 302 | 303 | 307));
    if redirected >= MIN_REQUESTS && redirected == answered {
        return (!only_redirects(ingress)).then(|| explain_redirects(ingress, redirected));
    }
    if answered > 0 {
        return None;
    }
    let denied = total(&own, &|outcome| outcome.fault == Some(IngressFault::AddressDenied));
    if denied >= MIN_REQUESTS {
        return Some(explain_addresses(ingress, denied));
    }
    // The oldest Ingress of a host counts them for all.
    let neighbours = with_same_host(facts, ingress);
    let unmatched = total(&neighbours, &|outcome| outcome.fault == Some(IngressFault::NoRule));
    let is_host_served = total(&neighbours, &|outcome| outcome.fault.is_none()) > 0;
    (unmatched >= MIN_REQUESTS && !is_host_served).then(|| explain_paths(ingress, unmatched))
}

/// Notes a [`FlatRewrite`]. No count shows that clients get the wrong page.
pub(crate) fn add_flat_rewrite(ingress: &Object, explanation: Explanation) -> Explanation {
    match find_flat_rewrite(ingress) {
        Some(FlatRewrite { cause, fix }) if !explanation.fixes.contains(&fix) => {
            explanation.reason(format!("Its {cause}; {}", uncapitalized(&fix)))
        }
        _ => explanation,
    }
}

/// A `rewrite-target` that gives all paths of a rule the same answer.
pub(super) struct FlatRewrite {
    pub(super) cause: String,
    pub(super) fix: String,
}

pub(super) fn find_flat_rewrite(ingress: &Object) -> Option<FlatRewrite> {
    let syntax = PathSyntax::from_ingress(ingress);
    paths(ingress).filter(|rule| !is_exact(rule)).find_map(|rule| {
        let path = http_ingress_path::PATH.get(rule);
        let target = syntax.rewrite_target(path).filter(|it| it.starts_with('/') && !it.contains('$'))?;
        let [start, new_start] = [literal_start(path), target].map(|path| path.trim_end_matches('/'));
        Some(FlatRewrite {
            cause: format!("rewrite-target turns every path of the rule {path} into {target}"),
            fix: format!(
                "To keep the rest of a path, remove the annotation, or use the rule {start}(/|$)(.*) with the target {new_start}/$2."
            ),
        })
    })
}

/// A site that only leads to another one or to a login has the same counts as a loop over several URLs, so that alone
/// is no problem.
fn explain_redirects(ingress: &Object, requests: u64) -> Explanation {
    let opening = format!("has answered all of {requests} requests with a redirect");
    match find_flat_rewrite(ingress) {
        Some(FlatRewrite { cause, fix }) => Explanation::unhealthy(ingress, format!("{opening}, and its {cause}.")).fix(fix),
        None => Explanation::healthy(ingress, format!("{opening}, so nothing shows that a client gets a page.")).fix(
            "If browsers go in circles, the program insists on HTTPS: make it trust X-Forwarded-Proto, or switch its redirect off.",
        ),
    }
}

fn explain_addresses(ingress: &Object, requests: u64) -> Explanation {
    let settings = SOURCE_RANGE_KEYS
        .iter()
        .filter_map(|key| Some(format!("{key} {}", ingress.annotation(&format!("{NGINX_PREFIX}{key}"))?)));
    let settings = Vec::from_iter(settings);
    let rule = if settings.is_empty() { "access rule".to_owned() } else { list(&settings) };
    Explanation::unhealthy(
        ingress,
        format!("has answered 403 to {requests} requests and served none: its {rule} excludes their addresses."),
    )
    .fix("If they should get in, allow the addresses that `xctl logs deployment/ingress -n kube-system` shows.")
    .reason("Behind a load balancer that is not trusted, the ingress sees only that one's address.")
}

/// Explains a path that was meant as a pattern. Its requests get a 404, or go to a wider rule.
pub(crate) fn explain_literal_pattern(ingress: &Object) -> Option<Explanation> {
    let all = Vec::from_iter(paths(ingress).map(|rule| http_ingress_path::PATH.get(rule)));
    let syntax = PathSyntax::from_ingress(ingress);
    // Charts for several controllers have both `/` and `/*`.
    let has_plain_twin = |path: &str| {
        all.iter().any(|it| it.trim_end_matches('/') == literal_start(path).trim_end_matches('/'))
    };
    let path = all
        .iter()
        .find(|path| path.contains(PATTERN_MARKS) && !syntax.is_pattern(path) && !has_plain_twin(path))?;
    let summary = format!("takes its path {path} literally, so that rule matches no request.");
    Some(Explanation::unhealthy(ingress, summary).fix(format!(
        "Write {} with pathType Prefix, or set {NGINX_PREFIX}use-regex to true for a regular expression.",
        literal_start(path)
    )))
}

fn explain_paths(ingress: &Object, requests: u64) -> Explanation {
    let opening = format!("has answered 404 to {requests} requests and served none: no rule has their paths");
    if let Some(exact) = paths(ingress).find(|rule| is_exact(rule)) {
        let path = http_ingress_path::PATH.get(exact);
        let summary =
            format!("{opening}, and {path} has the pathType Exact, which matches nothing below it.");
        return Explanation::unhealthy(ingress, summary).fix("Change the pathType to Prefix.");
    }
    let known = Vec::from_iter(paths(ingress).map(|rule| http_ingress_path::PATH.get(rule)));
    Explanation::unhealthy(ingress, format!("{opening}, as it has only {}.", list(&known)))
        .fix("Add a rule for the paths that `xctl logs deployment/ingress -n kube-system` shows, or correct the clients.")
}

/// The names of the namespace's Ingresses that share a host with this one, and its own.
fn with_same_host<'a>(facts: &'a ClusterFacts, ingress: &'a Object) -> Vec<&'a str> {
    let hosts =
        |ingress: &'a Object| RULES.get(ingress).filter_map(|rule| ingress_rule::HOST.non_empty(rule));
    let mut all = facts.in_namespace("Ingress", ingress.namespace());
    all.retain(|other| hosts(other).any(|host| hosts(ingress).any(|own| own == host)));
    all.into_iter().chain([ingress]).map(Object::name).collect()
}

fn paths(ingress: &Object) -> impl Iterator<Item = &HttpIngressPath> {
    RULES.get(ingress).flat_map(|rule| ingress_rule::http::PATHS.get(rule))
}

fn is_exact(rule: &HttpIngressPath) -> bool {
    http_ingress_path::PATH_TYPE.is(rule, PathType::Exact)
}

/// `/api/` of `/api/.*`.
fn literal_start(path: &str) -> &str {
    path.split(PATTERN_MARKS).next().unwrap_or_default().trim_end_matches(['.', '?'])
}
