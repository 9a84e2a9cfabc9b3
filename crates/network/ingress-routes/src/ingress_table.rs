//! The table that the ingress looks requests up in.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use http::StatusCode;
use xebec_apimachinery::object::NamespacedName;
use xebec_model::trusted_proxies::TrustedProxies;

use crate::access::CredentialCopies;
use crate::acme::AcmeChallenge;
use crate::backend::{IngressBackend, Strictness};
use crate::gateway::GatewayPort;
use crate::path_normalization::normalize_path;
use crate::path_readings::{all_readings, has_one_reading};
use crate::pattern::MatchBudget;
use crate::problem::IngressProblem;
use crate::route_policy::ErrorReason;
use crate::rules::HostRules;

const AMBIGUOUS_PATH: ErrorReason =
    ErrorReason::new(StatusCode::BAD_REQUEST, "the path may be read as that of two protected rules");

/// The backends by host and path, and the certificates by server name. Clones share the rules of their hosts.
#[derive(Clone, Debug, Default)]
pub struct IngressTable {
    pub(crate) hosts: Arc<HashMap<String, HostRules>>,
    /// Rules of wildcard hosts, by what follows `*.`. The star stands for one label.
    pub(crate) wildcards: Arc<HashMap<String, HostRules>>,
    /// Rules without a host, and default backends for all hosts.
    pub(crate) any: HostRules,
    pub(crate) has_exclusive_hosts: bool,
    /// The rules for the port without TLS, if they differ. Nothing else of that table is used.
    pub(crate) for_plain_http: Option<Arc<IngressTable>>,
    /// The hosts in the `tls` of Ingresses that are not for Traefik, which have at least the default certificate.
    pub(crate) tls_hosts: Arc<HashSet<String>>,
    /// The Services whose endpoints the rules of Ingresses have.
    pub(crate) services_in_use: Arc<HashSet<NamespacedName>>,
    pub(crate) omits_hsts: bool,
    pub(crate) allows_external_names: bool,
    /// Whether the nodes keep the addresses of outside clients, so that none appears with that of a node.
    pub has_true_peers: bool,
    /// The challenges of the open ACME order. The caller fills them in.
    pub acme_challenges: Vec<AcmeChallenge>,
    /// Whether responses are compressed.
    pub compresses: bool,
    /// The copies of password hashes and CAs, by namespace. The caller fills them in.
    pub credentials: HashMap<String, Arc<CredentialCopies>>,
    /// The routes of Gateways, by the port of the pod.
    pub gateway_ports: BTreeMap<u16, GatewayPort>,
    /// The backends of all rules.
    pub backends: Vec<Arc<IngressBackend>>,
    /// Secrets by host. `*.example.com` covers one more label.
    pub certificates: BTreeMap<String, NamespacedName>,
    /// The load balancers that may name their clients.
    pub trusted_proxies: TrustedProxies,
    /// The problems, sorted.
    pub problems: Vec<IngressProblem>,
}

impl IngressTable {
    /// Finds the backend for a request. The most specific host with a matching path wins: the exact
    /// host, a wildcard, rules without a host; then the default backends in the same order.
    ///
    /// A restriction is never passed over: such a default backend comes before the rules of wider hosts, and
    /// a path gets the restricted rule that its endpoint may read it as.
    ///
    /// `host` may have a port and any case. `path` has no query.
    ///
    /// # Errors
    /// If the patterns of the host would take too long, or if the path is too ambiguous for its access rules.
    pub fn find(&self, host: &str, path: &str) -> Result<Option<&Arc<IngressBackend>>, ErrorReason> {
        let host = normalize_host(host);
        let mut budget = MatchBudget::default();
        let mut find_as_spelled = |path: &str| {
            let normalized = normalize_path(path);
            self.find_in_scopes(&host, |rules| rules.find(path, &normalized, &mut budget))
        };
        let as_sent = find_as_spelled(path)?;
        if has_one_reading(path) || !self.scopes(&host).any(|rules| rules.has_access_rules) {
            return Ok(as_sent);
        }
        let mut restricted = Vec::from_iter(as_sent);
        for reading in all_readings(path)? {
            restricted.extend(find_as_spelled(&reading)?);
        }
        restricted.retain(|rule| rule.has_access_rules() && as_sent.is_none_or(|it| rule.may_take_from(it)));
        Ok(choose_strictest(&restricted)?.or(as_sent))
    }

    /// Tries `find_path` on the rules of each host name that covers `host`, and then takes a default backend.
    pub(crate) fn find_in_scopes<'a>(
        &'a self,
        host: &str,
        mut find_path: impl FnMut(&'a HostRules) -> Result<Option<&'a Arc<IngressBackend>>, ErrorReason>,
    ) -> Result<Option<&'a Arc<IngressBackend>>, ErrorReason> {
        let scopes = self.scopes(host);
        let owner = self.exclusive_owner(scopes.clone());
        let is_allowed =
            |backend: &&Arc<IngressBackend>| owner.is_none_or(|owner| backend.namespace == *owner);
        // The default backend of all hosts is the last resort, also if it is refused.
        let restricted_default = |rules: &HostRules| {
            !std::ptr::eq(rules, &self.any)
                && rules.default_backend().is_some_and(|it| it.strictness() != Strictness::Open)
        };
        for rules in scopes.clone() {
            let found = match find_path(rules)? {
                None if restricted_default(rules) => rules.default_backend(),
                found => found,
            };
            if let Some(backend) = found.filter(is_allowed) {
                return Ok(Some(backend));
            }
        }
        Ok(scopes.filter_map(HostRules::default_backend).find(is_allowed))
    }

    /// Whether the rules of Ingresses depend on the slices of this Service.
    #[must_use]
    pub fn uses_endpoints_of(&self, service: &NamespacedName) -> bool {
        self.services_in_use.contains(service)
            || self.for_plain_http.as_ref().is_some_and(|plain| plain.uses_endpoints_of(service))
    }

    /// Whether a normalized host is meant to be reached over HTTPS.
    pub(crate) fn has_tls(&self, host: &str) -> bool {
        self.tls_hosts.contains(host)
            || self.find_certificate(host).is_some()
            || parent_domain(host).is_some_and(|domain| self.tls_hosts.contains(&format!("*.{domain}")))
    }

    /// The Secret for a TLS server name.
    #[must_use]
    pub fn find_certificate(&self, name: &str) -> Option<&NamespacedName> {
        self.certificates_for(name).next().map(|(_, secret)| secret)
    }

    /// The entries of [`Self::certificates`] for a TLS server name: that of the exact host, and then a wildcard,
    /// which does not cover the exclusive host of another namespace.
    pub fn certificates_for<'a>(
        &'a self,
        name: &str,
    ) -> impl Iterator<Item = (&'a String, &'a NamespacedName)> + use<'a> {
        let name = name.to_ascii_lowercase();
        let exact = self.certificates.get_key_value(&name);
        exact.into_iter().chain(std::iter::once_with(move || self.wildcard_certificate(&name)).flatten())
    }

    fn wildcard_certificate(&self, name: &str) -> Option<(&String, &NamespacedName)> {
        let (wildcard, secret) = self.certificates.get_key_value(&format!("*.{}", parent_domain(name)?))?;
        let (namespace, _) = secret;
        let is_foreign = self.has_exclusive_hosts
            && self.exclusive_owner(self.scopes(name)).is_some_and(|owner| owner != namespace);
        (!is_foreign).then_some((wildcard, secret))
    }

    fn exclusive_owner<'a>(&self, mut scopes: impl Iterator<Item = &'a HostRules>) -> Option<&'a String> {
        scopes.next().map(|rules| &rules.owner).filter(|owner| self.has_exclusive_hosts && !owner.is_empty())
    }

    /// Who gets a connection with this server name without its TLS being ended.
    #[must_use]
    pub fn passthrough(&self, name: &str) -> Option<&Arc<IngressBackend>> {
        self.narrowest_rules(name).passthrough.as_ref()
    }

    pub(crate) fn narrowest_rules(&self, host: &str) -> &HostRules {
        self.scopes(host).next().unwrap_or(&self.any)
    }

    /// The rules of the exact host, of its wildcard, and of all hosts.
    pub(crate) fn scopes(&self, host: &str) -> impl Iterator<Item = &HostRules> + Clone {
        [
            self.hosts.get(host),
            parent_domain(host).and_then(|domain| self.wildcards.get(domain)),
            Some(&self.any),
        ]
        .into_iter()
        .flatten()
    }

    /// Like [`Self::rules_mut`], without creating them.
    pub(crate) fn rules_of(&self, host: &str) -> Option<&HostRules> {
        match host.strip_prefix("*.") {
            Some(rest) => self.wildcards.get(rest),
            None if host.is_empty() => Some(&self.any),
            None => self.hosts.get(host),
        }
    }

    /// Whether an Ingress has rules for this host, by its name or by a wildcard.
    pub(crate) fn names_host(&self, host: &str) -> bool {
        !std::ptr::eq(self.narrowest_rules(host), &self.any)
    }

    /// The rules of a host as an Ingress names it, in lower case.
    pub(crate) fn rules_mut(&mut self, host: &str) -> &mut HostRules {
        match (host, host.strip_prefix("*.")) {
            ("", _) => &mut self.any,
            (_, Some(rest)) => Arc::make_mut(&mut self.wildcards).entry(rest.to_owned()).or_default(),
            (_, None) => Arc::make_mut(&mut self.hosts).entry(host.to_owned()).or_default(),
        }
    }
}

/// The first of the rules that keep the most clients out. A request cannot pass the checks of two Ingresses.
fn choose_strictest<'a>(
    rules: &[&'a Arc<IngressBackend>],
) -> Result<Option<&'a Arc<IngressBackend>>, ErrorReason> {
    let demands = |rule: &IngressBackend| {
        (rule.strictness(), rule.certificate_check().is_some(), rule.policy.access.is_some())
    };
    let Some(&strictest) = rules.iter().min_by_key(|rule| Reverse(demands(rule))) else { return Ok(None) };
    let has_rival = rules.iter().any(|rule| {
        rule.rank != strictest.rank
            && rule.strictness() == strictest.strictness()
            && rule.policy.access.is_some()
    });
    if has_rival && !strictest.is_refused { Err(AMBIGUOUS_PATH) } else { Ok(Some(strictest)) }
}

/// The host without its first label, which a star stands for.
pub(crate) fn parent_domain(host: &str) -> Option<&str> {
    let (label, rest) = host.split_once('.')?;
    (!label.is_empty()).then_some(rest)
}

/// Normalizes a host: removes the port, which may be empty, and a trailing dot, and converts it to
/// lower case.
pub(crate) fn normalize_host(host: &str) -> std::borrow::Cow<'_, str> {
    let is_port = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    let name = match host.rsplit_once(':') {
        // The last part of an IPv6 address in brackets is not a port.
        Some((name, port)) if is_port(port) && (!name.contains(':') || name.ends_with(']')) => name,
        _ => host,
    };
    let name = name.strip_suffix('.').unwrap_or(name);
    if name.bytes().any(|byte| byte.is_ascii_uppercase()) {
        return name.to_ascii_lowercase().into();
    }
    name.into()
}
