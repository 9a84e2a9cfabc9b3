//! The routes at one port of a Gateway. Only the listener with the narrowest name sees a host. Within it, narrower
//! names come first, and then longer paths.

use std::collections::HashSet;
use std::sync::Arc;

use http::{Request, StatusCode};
use xebec_apimachinery::object::NamespacedName;
use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::TransportPort;

use super::host_map::HostMap;
use super::route_match::{RouteMatch, WeightedBackends};
use crate::ErrorReason;
use crate::ingress_table::normalize_host;
use crate::path_normalization::normalize_path;
use crate::path_readings::{all_readings, has_one_reading};
use crate::pattern::MatchBudget;
use crate::prefix_map::{PrefixMap, ends_element};

const MISDIRECTED: ErrorReason =
    ErrorReason::new(StatusCode::MISDIRECTED_REQUEST, "this host needs a new connection");

/// Tables share the matches of a host until those change.
type MatchesByHostAndPrefix = HostMap<Arc<PrefixMap<Vec<Arc<RouteMatch>>>>>;

/// What a client sends first. Listeners share a port only if they agree on it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PortProtocol {
    /// A request.
    Http,
    /// A TLS handshake.
    Tls,
    /// Any bytes, or none.
    Tcp,
    /// A datagram.
    Udp,
}

impl PortProtocol {
    /// The TCP or UDP port with this number.
    #[must_use]
    pub fn port(self, number: u16) -> TransportPort {
        TransportPort { number, protocol: if self == Self::Udp { Protocol::Udp } else { Protocol::Tcp } }
    }
}

/// What a listener does with its clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListenerProtocol {
    /// Routes requests.
    Http,
    /// Routes requests inside TLS.
    Https,
    /// Relays what is inside TLS.
    TlsTerminate,
    /// Relays TLS itself.
    TlsPassthrough,
    /// Relays bytes.
    Tcp,
    /// Relays datagrams.
    Udp,
}

impl ListenerProtocol {
    pub(super) fn of_port(self) -> PortProtocol {
        match self {
            Self::Http => PortProtocol::Http,
            Self::Https | Self::TlsTerminate | Self::TlsPassthrough => PortProtocol::Tls,
            Self::Tcp => PortProtocol::Tcp,
            Self::Udp => PortProtocol::Udp,
        }
    }
}

/// What a handshake does about a client's certificate.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ClientValidation {
    /// Asks for one, and succeeds with any or none.
    Requested,
    /// Demands one of these CAs, which are in PEM.
    Required(Arc<[Arc<str>]>),
}

/// How a client's connection began.
#[derive(Clone, Debug, Default)]
pub struct Arrival {
    /// The port of the pod.
    pub pod_port: u16,
    /// The name in the TLS handshake, which may be empty. `None` without TLS.
    pub server_name: Option<String>,
    /// What the client's certificate has passed.
    pub validation: Option<ClientValidation>,
}

/// One port of a Gateway.
#[derive(Clone, Debug)]
pub struct GatewayPort {
    /// What its listeners have in common.
    pub protocol: PortProtocol,
    /// The Secret that the Gateway presents to endpoints.
    pub client_certificate: Option<NamespacedName>,
    pub(super) listeners: HostMap<ListenerRoutes>,
}

/// One listener.
#[derive(Clone, Debug)]
pub struct ListenerRoutes {
    /// What it does.
    pub protocol: ListenerProtocol,
    /// The Secrets that it presents to clients.
    pub certificates: Vec<NamespacedName>,
    /// Set if it asks its clients for a certificate.
    pub validation: Option<ClientValidation>,
    /// Whether it serves clients. An invalid listener refuses them, so that no wider listener gets its hosts.
    pub is_open: bool,
    pub(super) hosts: MatchesByHostAndPrefix,
    /// Their prefixes are in lower case here.
    pub(super) invalid_matches: MatchesByHostAndPrefix,
}

impl GatewayPort {
    /// All listeners.
    pub fn listeners(&self) -> impl Iterator<Item = &ListenerRoutes> {
        self.listeners.values()
    }

    /// The listener for a server name. TCP and UDP use the empty one.
    #[must_use]
    pub fn listener(&self, name: &str) -> Option<&ListenerRoutes> {
        self.listeners.matching(name).next()
    }

    pub(crate) fn keep_listeners_of(&mut self, older: &Self, mut may_keep: impl FnMut(&str) -> bool) {
        for (name, new, old) in self.listeners.pairs_mut(&older.listeners) {
            let is_broken = old.is_open && (!new.is_open || new.certificates.len() < old.certificates.len());
            if is_broken && new.protocol == old.protocol && may_keep(name) {
                new.clone_from(old);
            }
        }
    }

    /// Takes the routes of some hosts from the same port of another table.
    pub(super) fn copy_hosts(&mut self, source: &Self, hosts: &HashSet<&str>) {
        for (_, own, source) in self.listeners.pairs_mut(&source.listeners) {
            for host in hosts {
                own.hosts.copy_from(&source.hosts, host);
                own.invalid_matches.copy_from(&source.invalid_matches, host);
            }
        }
    }

    /// Finds the backends for a request. A TLS connection reaches only the listener that its handshake has
    /// selected, and only while that listener's demand for client certificates is the one that it has passed.
    pub(crate) fn find(
        &self,
        arrival: &Arrival,
        host: &str,
        request: &Request<impl Sized>,
    ) -> Result<Option<&WeightedBackends>, ErrorReason> {
        let host = normalize_host(host);
        let Some(listener) = self.listener(&host) else { return Ok(None) };
        let is_own_connection = match &arrival.server_name {
            None => listener.protocol == ListenerProtocol::Http,
            Some(name) => {
                listener.protocol == ListenerProtocol::Https
                    && listener.validation == arrival.validation
                    && self.listener(name).is_some_and(|greeted| std::ptr::eq(greeted, listener))
            }
        };
        if !is_own_connection || !listener.is_open {
            return Err(MISDIRECTED);
        }
        let path = request.uri().path();
        let mut budget = MatchBudget::default();
        let as_sent = listener.find(&host, path, request, &mut budget)?;
        // An invalid rule may be one that asks for a login, so it gets all that an endpoint may take for its path.
        if listener.invalid_matches.matching(&host).next().is_some()
            && as_sent.is_none_or(|it| !it.is_invalid)
        {
            let readings = if has_one_reading(path) { [path.to_owned()].into() } else { all_readings(path)? };
            for reading in readings {
                let found = if reading == path {
                    as_sent
                } else {
                    listener.find(&host, &reading, request, &mut budget)?
                };
                let respelled =
                    listener.find_invalid_in_any_spelling(&host, &reading, request, &mut budget)?;
                let narrower =
                    respelled.filter(|it| found.is_none_or(|found| it.prefix().len() > found.prefix().len()));
                if let Some(invalid) = found.filter(|it| it.is_invalid).or(narrower) {
                    return Ok(Some(&invalid.backends));
                }
            }
        }
        Ok(as_sent.map(|found| &found.backends))
    }
}

impl ListenerRoutes {
    /// The backends for a relayed connection or datagram.
    #[must_use]
    pub fn relay_backends(&self, server_name: &str) -> Option<&WeightedBackends> {
        if !self.is_open {
            return None;
        }
        candidates(&self.hosts, server_name, "").next().map(|first| &first.backends)
    }

    pub(crate) fn has_routes_for(&self, host: &str) -> bool {
        self.hosts.matching(host).next().is_some()
    }

    pub(crate) fn names_host(&self, host: &str) -> bool {
        self.hosts.contains(host)
    }

    fn find(
        &self,
        host: &str,
        path: &str,
        request: &Request<impl Sized>,
        budget: &mut MatchBudget,
    ) -> Result<Option<&RouteMatch>, ErrorReason> {
        let path = normalize_path(path);
        for candidate in candidates(&self.hosts, host, &path) {
            if candidate.matches(&path, request, budget)? {
                return Ok(Some(candidate));
            }
        }
        Ok(None)
    }

    /// Ignores the case and the trailing slash of both the request's path and the rule's.
    fn find_invalid_in_any_spelling(
        &self,
        host: &str,
        path: &str,
        request: &Request<impl Sized>,
        budget: &mut MatchBudget,
    ) -> Result<Option<&RouteMatch>, ErrorReason> {
        let folded = normalize_path(path).trim_end_matches('/').to_ascii_lowercase();
        for candidate in candidates(&self.invalid_matches, host, &folded) {
            budget.spend_on_scan(folded.len())?;
            if candidate.matches(&candidate.respell(&folded), request, budget)? {
                return Ok(Some(candidate));
            }
        }
        Ok(None)
    }

    pub(super) fn add(&mut self, host: &str, matches: &[Arc<RouteMatch>]) {
        for invalid in matches.iter().filter(|it| it.is_invalid) {
            let paths = Arc::make_mut(self.invalid_matches.entry(host).or_default());
            paths.get_or_default(invalid.prefix().to_ascii_lowercase()).push(Arc::clone(invalid));
        }
        let paths = Arc::make_mut(self.hosts.entry(host).or_default());
        for route_match in matches {
            paths.get_or_default(route_match.prefix().to_owned()).push(Arc::clone(route_match));
        }
    }

    /// Orders the matches of each prefix by precedence. The sort is stable, so the older route wins a tie.
    pub(super) fn sort(&mut self) {
        for matches in self.hosts.values_mut().map(Arc::make_mut).flat_map(PrefixMap::values_mut) {
            matches.sort_by_key(|it| it.precedence());
        }
    }
}

fn candidates<'a>(
    all: &'a MatchesByHostAndPrefix,
    host: &str,
    path: &str,
) -> impl Iterator<Item = &'a Arc<RouteMatch>> {
    all.matching(host).flat_map(|paths| paths.matching(path, ends_element)).flat_map(|(_, matches)| matches)
}
