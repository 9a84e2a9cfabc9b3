//! The annotations of other ingress controllers, as far as they have no effect here.
//!
//! Most only earn a warning. One that restricts access makes its Ingress answer 403, since serving it
//! would open to everybody what its author meant to protect. [`RESTRICTIONS`] is the one table of these.
//! Those of ingress-nginx that are implemented count only while one of them is invalid.

use xebec_apimachinery::object::Object;
use xebec_model::ingress_class::IngressDialect;
use xebec_service_routes::trimming::is_traefik_setting;

use crate::nginx_annotations::{self, NginxAnnotations, access_policy, is_implemented};
use crate::traefik_annotations::{EntryPoint, TraefikService, is_router_setting};
use RestrictionScope::{Hosts, Paths};

/// What the keys of other controllers start with.
const PREFIXES: &[&str] = &[
    nginx_annotations::PREFIX,
    "ingress.kubernetes.io/",
    "traefik.ingress.kubernetes.io/",
    "traefik.",
    "nginx.org/",
    "nginx.com/",
    "haproxy.org/",
    "haproxy.com/",
    "haproxy-ingress.github.io/",
    "konghq.com/",
    "k8s.apisix.apache.org/",
    "alb.ingress.kubernetes.io/",
    "appgw.ingress.kubernetes.io/",
    "mse.ingress.kubernetes.io/",
    "caddy.ingress.kubernetes.io/",
    "haproxy.router.openshift.io/",
    "higress.io/",
    "ingress.pomerium.io/",
    "zalando.org/",
];

/// Whether a value restricts nothing.
type IsHarmless = fn(&str) -> bool;

/// The annotations that restrict access, by their names behind any of the [`PREFIXES`], in lower case. A
/// star stands for any ending. The first matching row counts.
const RESTRICTIONS: &[(&str, RestrictionScope, IsHarmless)] = &[
    // Client addresses
    ("whitelist-source-range allowlist-source-range", Paths, allows_every_address),
    ("whitelist allow-list inbound-cidrs frontend.whitelist*", Paths, allows_every_address),
    ("ip_whitelist ip_allowlist", Paths, allows_every_address),
    ("denylist-source-range blocklist-source-range blacklist* deny-list", Paths, str::is_empty),
    ("security-groups security-group-prefix-lists", Paths, str::is_empty),
    // Methods
    ("http-allow-methods http-block-methods", Paths, str::is_empty),
    // Client certificates, which are checked before a path is known
    ("auth-tls-verify-client", Hosts, is_off),
    ("auth-tls-* router.tls.options mutual-authentication", Hosts, str::is_empty),
    // Passwords, tokens and external authentication
    ("auth-cache-* auth-keepalive* auth-always-set-cookie", Paths, |_| true),
    ("auth-* basic-auth-* jwt-* oauth frontend.auth.*", Paths, str::is_empty),
    ("allowed_* allow_any_authenticated_user policy", Paths, is_off),
    ("enable-global-auth", Paths, is_off),
    // Configuration that may deny anything
    ("server-snippet server-snippets", Hosts, str::is_empty),
    ("configuration-snippet location-snippets stream-snippet", Paths, str::is_empty),
    ("backend-config-snippet config-backend", Paths, str::is_empty),
    ("router.middlewares plugins plugin-config-name policies allowed-hosts", Paths, str::is_empty),
    ("skipper-filter skipper-predicate skipper-routes", Paths, str::is_empty),
    // Web application firewalls
    ("enable-modsecurity enable-owasp-core-rules lua-resty-waf waf", Paths, is_off),
    ("modsecurity-snippet waf-policy-for-path waf-acl-id wafv2-acl-*", Paths, str::is_empty),
    // The network that an Ingress is published on
    ("router.entrypoints frontend-entry-points frontend.entrypoints", Paths, has_only_public_entry_points),
    ("use-private-ip", Paths, is_off),
    ("scheme", Paths, |scheme| scheme != "internal"),
];

/// Annotations that turn the paths of their Ingress into regular expressions.
const PATTERN_ANNOTATIONS: &[&str] = &["use-regex", "rewrite-target", "router.pathmatcher", "path-regex"];

const CANARY: &str = "canary";
/// A longer value is never harmless, so that nobody needs to keep it.
const MAX_HARMLESS_BYTES: usize = 256;

/// What an annotation protects under its own controller.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RestrictionScope {
    /// The rules of its Ingress.
    Paths,
    /// Every path of its Ingress's hosts, also those of other Ingresses.
    Hosts,
}

/// An annotation of another controller.
struct IgnoredAnnotation<'a> {
    key: &'a str,
    /// The key without its prefix, in lower case.
    name: String,
    value: &'a str,
}

impl IgnoredAnnotation<'_> {
    fn restriction(&self) -> Option<RestrictionScope> {
        let is_name = |pattern: &str| match pattern.strip_suffix('*') {
            Some(start) => self.name.starts_with(start),
            None => self.name == pattern,
        };
        let (_, scope, is_harmless) =
            RESTRICTIONS.iter().find(|(names, ..)| names.split(' ').any(is_name))?;
        (self.value.len() > MAX_HARMLESS_BYTES || !is_harmless(self.value)).then_some(*scope)
    }

    fn is_on(&self) -> bool {
        !is_off(self.value)
    }
}

fn ignored_annotations(ingress: &Object) -> impl Iterator<Item = IgnoredAnnotation<'_>> {
    ingress.annotations().filter_map(|(key, value)| {
        let name = PREFIXES.iter().find_map(|prefix| key.strip_prefix(prefix))?;
        // `traefik.` also starts the domains of others.
        (!name.contains('/')).then(|| IgnoredAnnotation {
            key,
            name: name.to_ascii_lowercase(),
            value: value.trim(),
        })
    })
}

/// What the annotations of other controllers change in the routing of an Ingress.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct ForeignAnnotations<'a> {
    /// The key of the widest restriction, and its scope.
    pub(crate) restriction: Option<(&'a str, RestrictionScope)>,
    /// The key that makes the paths regular expressions.
    pub(crate) patterns: Option<&'a str>,
    /// The key that makes the Ingress a second version of another one.
    pub(crate) canary: Option<&'a str>,
}

impl<'a> ForeignAnnotations<'a> {
    pub(crate) fn from_ingress(ingress: &'a Object) -> Self {
        let mut found = Self::default();
        let is_invalid = access_policy(ingress).is_none();
        for annotation in ignored_annotations(ingress) {
            let scope = match is_implemented(annotation.key) {
                true => is_invalid.then(|| annotation.restriction().unwrap_or(Paths)),
                false => annotation.restriction(),
            };
            if scope > found.restriction.map(|(_, scope)| scope) {
                found.restriction = scope.map(|scope| (annotation.key, scope));
            }
            if PATTERN_ANNOTATIONS.contains(&annotation.name.as_str()) && annotation.is_on() {
                found.patterns = Some(annotation.key);
            } else if annotation.name == CANARY && annotation.is_on() {
                found.canary = Some(annotation.key);
            }
        }

        found
    }

    /// Short annotations that give the same routing.
    pub(crate) fn equivalents(&self) -> impl Iterator<Item = (&'a str, &'a str)> + use<'a> {
        let restriction = self.restriction.map(|(key, _)| (key, "internal"));
        restriction
            .into_iter()
            .chain([self.patterns, self.canary].into_iter().flatten().map(|key| (key, "true")))
    }
}

/// The keys of the annotations that restrict access, and so make a served Ingress answer 403.
#[must_use]
pub fn unenforced_restrictions(ingress: &Object) -> Vec<&str> {
    ignored_annotations(ingress)
        .filter(|it| it.restriction().is_some() && !is_implemented(it.key))
        .map(|it| it.key)
        .collect()
}

/// The warnings for the writer of a served Ingress, those about restrictions first.
#[must_use]
pub fn annotation_warnings(ingress: &Object, dialect: IngressDialect) -> Vec<String> {
    let (restricting, others): (Vec<_>, Vec<_>) = ignored_annotations(ingress)
        .filter(|it| !is_implemented(it.key))
        .partition(|annotation| annotation.restriction().is_some());
    let refusals = restricting.iter().map(|it| describe_restriction(it.key));
    let others = others.iter().filter_map(|it| describe_ignored(it.key, is_router_setting(it.key), dialect));
    refusals.chain(NginxAnnotations::from_ingress(ingress).problems).chain(others).collect()
}

/// The warnings about a Service that Ingresses of this dialect lead to.
#[must_use]
pub fn service_warnings(service: &Object, dialect: IngressDialect) -> Vec<String> {
    let ignored = ignored_annotations(service)
        .filter_map(|it| describe_ignored(it.key, is_traefik_setting(it.key, it.value), dialect));
    ignored.chain(TraefikService::from_service(service).problems).collect()
}

fn describe_ignored(key: &str, counts_for_traefik: bool, dialect: IngressDialect) -> Option<String> {
    let cause = match (counts_for_traefik, dialect) {
        (true, IngressDialect::Traefik) => return None,
        (true, _) => "it counts only for an Ingress of the class traefik",
        (false, _) => "it is for another ingress controller",
    };
    Some(format!("annotation {key} has no effect: {cause}"))
}

pub(crate) fn describe_restriction(key: &str) -> String {
    format!(
        "annotation {key} restricts access and is not enforced, so this Ingress answers 403: protect the \
         application in another way and remove the annotation, or use a controller that enforces it"
    )
}

fn is_off(value: &str) -> bool {
    ["", "false", "f", "0", "off"].iter().any(|off| value.eq_ignore_ascii_case(off))
}

/// An empty list allows nobody.
fn allows_every_address(ranges: &str) -> bool {
    ranges.split(',').any(|range| range.trim() == "0.0.0.0/0")
}

fn has_only_public_entry_points(names: &str) -> bool {
    names.split(',').all(|name| name.trim().is_empty() || EntryPoint::from_name(name).is_some())
}
