//! Translates the annotations of ingress-nginx into a [`RoutePolicy`]. The defaults of that controller apply only
//! to its own class, because they would change Ingresses that work without them.

mod access_rules;
mod reader;

use std::num::NonZeroU32;

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, header};
use xebec_apimachinery::object::Object;
use xebec_model::ingress::spec;
use xebec_model::ingress_class::IngressDialect;
use xebec_model::ingress_tls;

pub use self::access_rules::access_policy;
use self::access_rules::{one_of, read_access};
use self::reader::AnnotationReader;
pub(crate) use self::reader::parse_bool;
use crate::pattern::BoundedRegex;
use crate::route_policy::{
    CanaryRule, CorsDialect, CorsPolicy, EndpointProtocol, EndpointTimeouts, ErrorReason, HeaderCondition,
    HttpsRedirect, RoutePolicy, SecureAttribute, SessionCookie, UrlTemplate, field_value,
};

/// What the keys of these annotations start with.
pub const PREFIX: &str = "nginx.ingress.kubernetes.io/";
/// The annotations that this module reads.
const NAMES: &str = "ssl-redirect force-ssl-redirect app-root use-regex rewrite-target
    permanent-redirect permanent-redirect-code temporal-redirect temporal-redirect-code
    backend-protocol upstream-vhost service-upstream
    proxy-body-size proxy-connect-timeout proxy-send-timeout proxy-read-timeout proxy-request-buffering
    enable-cors cors-allow-origin cors-allow-methods cors-allow-headers cors-expose-headers
    cors-allow-credentials cors-max-age
    affinity session-cookie-name session-cookie-path session-cookie-domain session-cookie-samesite
    session-cookie-secure session-cookie-max-age session-cookie-expires session-cookie-change-on-failure
    canary canary-by-header canary-by-header-value canary-by-header-pattern canary-by-cookie
    canary-weight canary-weight-total ssl-passthrough satisfy
    whitelist-source-range allowlist-source-range denylist-source-range
    auth-type auth-secret auth-secret-type auth-realm
    auth-url auth-method auth-signin auth-signin-redirect-param auth-response-headers auth-snippet
    auth-tls-secret auth-tls-verify-client auth-tls-verify-depth auth-tls-error-page auth-tls-match-cn
    auth-tls-pass-certificate-to-upstream
    limit-rps limit-rpm limit-burst-multiplier limit-connections limit-allowlist limit-whitelist";
const MAX_VALUE_BYTES: usize = 4096;

const CORS_METHODS: &str = "GET, PUT, POST, DELETE, PATCH, OPTIONS";
const CORS_HEADERS: &str = "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,Content-Type,Range,Authorization";
const CORS_MAX_AGE_SECONDS: u32 = 1_728_000;
const TOTAL_WEIGHT: NonZeroU32 = NonZeroU32::new(100).expect("not zero");
const UNUSABLE: ErrorReason =
    ErrorReason::new(StatusCode::SERVICE_UNAVAILABLE, "an annotation of the Ingress is invalid");

pub(crate) fn is_implemented(key: &str) -> bool {
    key.strip_prefix(PREFIX).is_some_and(|name| NAMES.split_whitespace().any(|known| known == name))
}

/// The annotations that this module reads. An oversized value is cut, and stays oversized.
pub(crate) fn implemented_annotations(ingress: &Object) -> impl Iterator<Item = (&str, &str)> {
    ingress.annotations().filter(|(key, _)| is_implemented(key)).map(|(key, value)| {
        let value = if value.len() > MAX_VALUE_BYTES {
            &value[..value.ceil_char_boundary(MAX_VALUE_BYTES + 1)]
        } else {
            value.trim()
        };
        (key, value)
    })
}

/// Whether an Ingress redirects every request, and so needs no Service.
#[must_use]
pub fn only_redirects(ingress: &Object) -> bool {
    NginxAnnotations::from_ingress(ingress).policy.redirect.is_some()
}

/// Whether the endpoints of an Ingress end TLS, so that it needs no certificate.
#[must_use]
pub fn is_passthrough(ingress: &Object) -> bool {
    NginxAnnotations::from_ingress(ingress).policy.is_passthrough
}

/// How the paths of an Ingress are read.
#[derive(Clone, Copy, Default)]
pub struct PathSyntax<'a> {
    uses_regex: bool,
    rewrite_target: Option<&'a str>,
}

impl<'a> PathSyntax<'a> {
    /// Reads the two annotations that decide it.
    #[must_use]
    pub fn from_ingress(ingress: &'a Object) -> Self {
        Self::read(&mut AnnotationReader::new(ingress))
    }

    fn read(reader: &mut AnnotationReader<'a>) -> Self {
        Self { uses_regex: reader.is_on("use-regex"), rewrite_target: reader.text("rewrite-target") }
    }

    /// What this path is rewritten to. A path that equals its target is not rewritten, as in the common
    /// `rewrite-target: /` with the path `/`.
    #[must_use]
    pub fn rewrite_target(&self, path: &str) -> Option<&'a str> {
        self.rewrite_target.filter(|target| *target != path)
    }

    /// Whether this path is a regular expression.
    #[must_use]
    pub fn is_pattern(&self, path: &str) -> bool {
        self.uses_regex || self.rewrite_target(path).is_some()
    }
}

/// What the annotations of one Ingress say.
pub(crate) struct NginxAnnotations<'a> {
    pub(crate) policy: RoutePolicy,
    pub(crate) path_syntax: PathSyntax<'a>,
    pub(crate) canary: Option<CanaryRule>,
    /// Whether requests go to the Service's ClusterIP.
    pub(crate) uses_cluster_ip: bool,
    /// A sentence for each invalid value.
    pub(crate) problems: Vec<String>,
}

impl<'a> NginxAnnotations<'a> {
    /// Reads only what is written.
    pub(crate) fn from_ingress(ingress: &'a Object) -> Self {
        Self::with_defaults(ingress, IngressDialect::Own)
    }

    pub(crate) fn with_defaults(ingress: &'a Object, dialect: IngressDialect) -> Self {
        let mut reader = AnnotationReader::new(ingress);
        Self {
            policy: read_policy(&mut reader, ingress, dialect),
            path_syntax: PathSyntax::read(&mut reader),
            canary: reader.is_on("canary").then(|| read_canary(&mut reader)),
            uses_cluster_ip: reader.is_on("service-upstream"),
            problems: reader.problems,
        }
    }
}

fn read_policy(reader: &mut AnnotationReader<'_>, ingress: &Object, dialect: IngressDialect) -> RoutePolicy {
    let has_defaults = dialect == IngressDialect::Nginx;
    let parse_root =
        |path: &str| UrlTemplate::parse(&format!("$scheme://$http_host/{}", path.strip_prefix('/')?));
    let protocols = "HTTP, HTTPS, AUTO_HTTP, GRPC or GRPCS";
    let access = read_access(reader, ingress.namespace()).filter(|it| it.protects() || it.has_limits());
    // Whoever writes a login for ingress-nginx counts on its redirect.
    let needs_tls = !reader.has("ssl-redirect")
        && access.as_ref().is_some_and(|it| it.has_login() || it.certificate.is_some());
    // Whoever writes `tls` expects no page in plain text. Traefik's users redirect by other means.
    let has_own_tls = dialect == IngressDialect::Own && !spec::TLS.get(ingress).is_empty();
    let redirects = reader
        .read("ssl-redirect", "true or false", parse_bool)
        .unwrap_or(needs_tls || has_defaults || has_own_tls);
    // An entry without hosts is for all rules.
    let is_all_tls = has_own_tls && spec::TLS.get(ingress).any(|tls| ingress_tls::HOSTS.get(tls).is_empty());
    let mut policy = RoutePolicy {
        access: access.map(Into::into),
        is_passthrough: reader.is_on("ssl-passthrough"),
        timeouts: read_timeouts(reader),
        max_body_bytes: reader
            .read("proxy-body-size", "a size such as 8m", parse_size)
            .filter(|bytes| *bytes > 0),
        collects_uploads: reader
            .read("proxy-request-buffering", "on or off", one_of([("on", true), ("off", false)]))
            .unwrap_or(has_defaults),
        endpoint_host: reader.read("upstream-vhost", "a host name", |host| parse_host(host)?.parse().ok()),

        protocol: reader.read_essential("backend-protocol", protocols, parse_protocol).unwrap_or_default(),
        follows_scheme: reader
            .text("backend-protocol")
            .is_some_and(|it| it.eq_ignore_ascii_case("AUTO_HTTP")),
        https_redirect: match (reader.is_on("force-ssl-redirect"), redirects) {
            (true, _) => HttpsRedirect::Always,
            (false, true) if is_all_tls => HttpsRedirect::Always,
            (false, true) => HttpsRedirect::IfHostHasCertificate,
            (false, false) => HttpsRedirect::Never,
        },
        sends_hsts: has_defaults,
        root_redirect: reader.read("app-root", "a path such as /app", parse_root),
        redirect: read_redirect(reader, "temporal-redirect", StatusCode::FOUND)
            .or_else(|| read_redirect(reader, "permanent-redirect", StatusCode::MOVED_PERMANENTLY)),
        rewrite: reader.read_essential("rewrite-target", UrlTemplate::FORM, UrlTemplate::parse),
        cors: read_cors(reader).map(Into::into),
        session_cookie: read_session_cookie(reader),
        ..RoutePolicy::default()
    };
    policy.error = reader.is_unusable.then_some(UNUSABLE);
    policy
}

fn read_timeouts(reader: &mut AnnotationReader<'_>) -> EndpointTimeouts {
    let default = EndpointTimeouts::default();
    EndpointTimeouts {
        connect: reader.timeout("proxy-connect-timeout"),
        send: reader.timeout("proxy-send-timeout").unwrap_or(default.send),
        read: reader.timeout("proxy-read-timeout").unwrap_or(default.read),
        ..default
    }
}

fn read_redirect(
    reader: &mut AnnotationReader<'_>,
    name: &str,
    default: StatusCode,
) -> Option<(StatusCode, UrlTemplate)> {
    let parse_url =
        |text: &str| UrlTemplate::parse(text).filter(|url| url.is_absolute || text.starts_with(['/', '$']));
    let url = reader.read_essential(name, UrlTemplate::FORM, parse_url)?;
    let parse =
        |text: &str| text.parse().ok().filter(|status: &StatusCode| (300..=308).contains(&status.as_u16()));
    Some((reader.read(&format!("{name}-code"), "a status from 300 to 308", parse).unwrap_or(default), url))
}

fn read_cors(reader: &mut AnnotationReader<'_>) -> Option<CorsPolicy> {
    reader.is_on("enable-cors").then_some(())?;
    let mut fields = HeaderMap::new();
    for (name, field, default) in [
        ("cors-allow-methods", header::ACCESS_CONTROL_ALLOW_METHODS, CORS_METHODS),
        ("cors-allow-headers", header::ACCESS_CONTROL_ALLOW_HEADERS, CORS_HEADERS),
        ("cors-expose-headers", header::ACCESS_CONTROL_EXPOSE_HEADERS, ""),
    ] {
        let value = reader.read(name, "a list of names", |text| {
            field_value(&split_list(text).collect::<Vec<_>>().join(", "))
        });
        fields.extend(
            Some((field, value.unwrap_or(HeaderValue::from_static(default))))
                .filter(|(_, it)| !it.is_empty()),
        );
    }
    let credentials = "cors-allow-credentials";
    if reader.text(credentials).is_none()
        || reader.read_or_report(credentials, "true or false", "it counts as false", parse_bool) == Some(true)
    {
        fields.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
    }
    fields.insert(
        header::ACCESS_CONTROL_MAX_AGE,
        reader.number("cors-max-age").unwrap_or(CORS_MAX_AGE_SECONDS).into(),
    );
    let name = "cors-allow-origin";
    let form = "a list of origins such as https://example.com";
    let origins = reader.text(name).filter(|list| !split_list(list).any(|origin| origin == "*")).map(|_| {
        let parse = |list| split_list(list).map(parse_origin).collect();
        reader.read_or_report(name, form, "no origin is allowed", parse).unwrap_or_default()
    });
    Some(CorsPolicy { origins, fields, dialect: CorsDialect::Nginx })
}

fn read_session_cookie(reader: &mut AnnotationReader<'_>) -> Option<SessionCookie> {
    reader.read("affinity", "cookie", |text| (text == "cookie").then_some(()))?;

    let seconds = reader.number("session-cookie-max-age").or(reader.number("session-cookie-expires"));
    let attributes = [
        seconds.map(|seconds| format!("; Max-Age={seconds}")),
        reader.read("session-cookie-domain", "a domain", parse_host).map(|it| format!("; Domain={it}")),
        reader
            .read("session-cookie-samesite", "None, Lax or Strict", parse_same_site)
            .map(|it| format!("; SameSite={it}")),
    ];
    Some(SessionCookie {
        name: reader
            .read("session-cookie-name", "a cookie's name", parse_token)
            .unwrap_or("INGRESSCOOKIE")
            .to_owned(),
        path: reader.read("session-cookie-path", "a path", parse_cookie_path),
        attributes: attributes.into_iter().flatten().collect(),
        secure: if reader.is_on("session-cookie-secure") {
            SecureAttribute::Always
        } else {
            SecureAttribute::OverHttps
        },
        is_http_only: true,
        changes_on_failure: reader.is_on("session-cookie-change-on-failure"),
    })
}

fn read_canary(reader: &mut AnnotationReader<'_>) -> CanaryRule {
    let value = reader.read("canary-by-header-value", "a header's value", field_value);
    let pattern = reader.read("canary-by-header-pattern", "a small pattern in the syntax of RE2", |text| {
        BoundedRegex::new(text).ok()
    });
    let condition = value.map(HeaderCondition::Equals).or(pattern.map(HeaderCondition::Matches));
    let header = reader.read("canary-by-header", "a header's name", |text| text.parse().ok());
    let parse_total = |text: &str| text.parse().ok().filter(|total| *total >= TOTAL_WEIGHT);
    CanaryRule {
        header: header.map(|name| (name, condition.unwrap_or(HeaderCondition::AlwaysOrNever))),
        cookie: reader.read("canary-by-cookie", "a cookie's name", parse_token).map(str::to_owned),
        weight: reader.number("canary-weight").unwrap_or(0),
        total_weight: reader
            .read("canary-weight-total", "a number of at least 100", parse_total)
            .unwrap_or(TOTAL_WEIGHT),
    }
}

fn parse_protocol(text: &str) -> Option<EndpointProtocol> {
    let (is_http2, has_tls) = match text.to_ascii_uppercase().as_str() {
        "HTTP" | "AUTO_HTTP" => (false, false),
        "HTTPS" => (false, true),
        "GRPC" => (true, false),
        "GRPCS" => (true, true),
        _ => return None,
    };
    Some(EndpointProtocol { is_http2, has_tls })
}

fn parse_size(text: &str) -> Option<u64> {
    let text = text.to_ascii_lowercase();
    let units = [("k", 10), ("m", 20), ("g", 30), ("", 0)];
    let (number, shift) =
        units.into_iter().find_map(|(unit, shift)| Some((text.strip_suffix(unit)?, shift)))?;
    number.parse::<u64>().ok()?.checked_mul(1 << shift)
}

pub(crate) fn parse_same_site(text: &str) -> Option<&'static str> {
    ["None", "Lax", "Strict"].into_iter().find(|it| it.eq_ignore_ascii_case(text))
}

pub(crate) fn parse_host(text: &str) -> Option<&str> {
    text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte)).then_some(text)
}

pub(crate) fn parse_token(text: &str) -> Option<&str> {
    text.parse::<HeaderName>().is_ok().then_some(text)
}

pub(crate) fn parse_cookie_path(text: &str) -> Option<String> {
    (text.starts_with('/') && text.bytes().all(|byte| byte.is_ascii_graphic() && byte != b';'))
        .then(|| text.to_owned())
}

fn parse_origin(text: &str) -> Option<String> {
    let origin = text.trim_end_matches('/');
    let is_valid = |(scheme, host): (&str, &str)| {
        parse_host(scheme).and(parse_host(host.strip_prefix("*.").unwrap_or(host))).is_some()
    };
    (origin == "null" || origin.split_once("://").is_some_and(is_valid)).then(|| origin.to_ascii_lowercase())
}

fn split_list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}
