//! The annotations of Traefik, on an Ingress and on its Services. They count only with Traefik's class.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::built_in_ingress::TRAEFIK_SERVICE_PREFIX;
use xebec_service_routes::trimming::is_traefik_setting;
use xxhash_rust::xxh3::xxh3_64;

use crate::nginx_annotations::{parse_bool, parse_cookie_path, parse_host, parse_same_site, parse_token};
use crate::route_policy::{EndpointProtocol, SecureAttribute, SessionCookie};

const ENTRY_POINTS: &str = "traefik.ingress.kubernetes.io/router.entrypoints";
const ROUTER_TLS: &str = "traefik.ingress.kubernetes.io/router.tls";
const HTTPS_PORT: u16 = 443;

/// One of the two ports of the Ingresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryPoint {
    Http,
    Https,
}

impl EntryPoint {
    /// Reads the usual names of Traefik's ports 80 and 443.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        match name.trim() {
            "web" | "http" => Some(Self::Http),
            "websecure" | "https" => Some(Self::Https),
            _ => None,
        }
    }

    /// The only one on which an Ingress is served. `None` for both.
    pub(crate) fn only_for(ingress: &Object) -> Option<Self> {
        let value = |wanted: &str| {
            ingress
                .annotations()
                .find(|(key, _)| key.eq_ignore_ascii_case(wanted))
                .map(|(_, value)| value.trim())
        };
        // Traefik takes any value but `false` for a demand, also an empty one.
        if value(ROUTER_TLS).is_some_and(|text| parse_bool(text) != Some(false)) {
            return Some(Self::Https);
        }
        let mut named = value(ENTRY_POINTS)?.split(',').filter_map(Self::from_name);
        let first = named.next()?;
        named.all(|other| other == first).then_some(first)
    }

    /// A short annotation for which [`Self::only_for`] returns this one.
    pub(crate) fn to_annotation(self) -> (&'static str, &'static str) {
        match self {
            Self::Http => (ENTRY_POINTS, "web"),
            Self::Https => (ROUTER_TLS, "true"),
        }
    }
}

/// Whether this annotation of an Ingress is implemented.
pub(crate) fn is_router_setting(key: &str) -> bool {
    [ENTRY_POINTS, ROUTER_TLS].iter().any(|known| known.eq_ignore_ascii_case(key))
}

/// What the annotations of one Service say.
pub(crate) struct TraefikService {
    protocol: Option<EndpointProtocol>,
    pub(crate) session_cookie: Option<Arc<SessionCookie>>,
    pub(crate) uses_cluster_ip: bool,
    /// A sentence for each invalid value.
    pub(crate) problems: Vec<String>,
}

impl TraefikService {
    pub(crate) fn from_service(service: &Object) -> Self {
        let mut reader = SettingReader { service, problems: Vec::new() };
        Self {
            protocol: reader.read("serversscheme", "http, https or h2c", parse_scheme),
            session_cookie: reader.is_on("sticky.cookie").then(|| Arc::new(reader.session_cookie())),
            uses_cluster_ip: reader.is_on("nativelb"),
            problems: reader.problems,
        }
    }

    /// What the endpoints of a port speak.
    pub(crate) fn protocol_at(&self, number: u16, name: &str) -> EndpointProtocol {
        let has_tls = number == HTTPS_PORT || name.starts_with("https");
        self.protocol.unwrap_or(EndpointProtocol { is_http2: false, has_tls })
    }
}

struct SettingReader<'a> {
    service: &'a Object,
    problems: Vec<String>,
}

impl<'a> SettingReader<'a> {
    /// An invalid value is reported, and counts as none. `form` completes "is not".
    fn read<T>(&mut self, name: &str, form: &str, parse: impl FnOnce(&'a str) -> Option<T>) -> Option<T> {
        let mut settings = self.service.annotations().filter(|(key, value)| is_traefik_setting(key, value));
        let (key, text) =
            settings.find(|(key, _)| key[TRAEFIK_SERVICE_PREFIX.len()..].eq_ignore_ascii_case(name))?;
        let value = parse(text.trim());
        if value.is_none() {
            self.problems.push(format!("{key}: {text:?} is not {form}; it is ignored"));
        }
        value
    }

    fn is_on(&mut self, name: &str) -> bool {
        self.read(name, "true or false", parse_bool) == Some(true)
    }

    fn session_cookie(&mut self) -> SessionCookie {
        // The Services of one host must not overwrite each other's cookie.
        let full_name = format!("{}/{}", self.service.namespace(), self.service.name());
        let default_name = format!("_{:05x}", xxh3_64(full_name.as_bytes()) & 0xf_ffff);
        let name = self.read("sticky.cookie.name", "a cookie's name", parse_token);
        let path = self.read("sticky.cookie.path", "a path", parse_cookie_path);
        let domain = self.read("sticky.cookie.domain", "a domain", parse_host);
        let seconds =
            self.read("sticky.cookie.maxage", "a number of seconds", |text| text.parse::<i32>().ok());
        let same_site = self.read("sticky.cookie.samesite", "none, lax or strict", parse_same_site);
        let attributes = [
            domain.map(|domain| format!("; Domain={domain}")),
            seconds.filter(|seconds| *seconds != 0).map(|seconds| format!("; Max-Age={}", seconds.max(0))),
            same_site.map(|rule| format!("; SameSite={rule}")),
        ];
        SessionCookie {
            name: name.map_or(default_name, str::to_owned),
            path: Some(path.unwrap_or_else(|| "/".to_owned())),
            attributes: attributes.into_iter().flatten().collect(),
            secure: if self.is_on("sticky.cookie.secure") {
                SecureAttribute::Always
            } else {
                SecureAttribute::Never
            },
            is_http_only: self.is_on("sticky.cookie.httponly"),
            changes_on_failure: true,
        }
    }
}

fn parse_scheme(text: &str) -> Option<EndpointProtocol> {
    match text.to_ascii_lowercase().as_str() {
        "http" => Some(EndpointProtocol::default()),
        "https" => Some(EndpointProtocol { is_http2: false, has_tls: true }),
        "h2c" => Some(EndpointProtocol { is_http2: true, has_tls: false }),
        _ => None,
    }
}
