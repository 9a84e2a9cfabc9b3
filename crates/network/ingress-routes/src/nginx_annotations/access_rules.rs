//! Reads the annotations that restrict access. If one is invalid or incomplete, none counts as enforced, and the
//! Ingress is closed.

use std::net::IpAddr;
use std::time::Duration;

use http::uri::Authority;
use http::{HeaderName, HeaderValue, Method};
use ipnet::IpNet;
use xebec_apimachinery::object::Object;

use super::reader::AnnotationReader;
use super::{PREFIX, parse_token, split_list};
use crate::access::{
    AccessPolicy, CertificateCheck, CertificateDemand, CheckRule, CheckServer, CheckService, ClientLimits,
    CredentialKind, CredentialSource, ExternalCheck, RequestPart, RequestRate,
};
use crate::pattern::BoundedRegex;
use crate::route_policy::{UrlTemplate, editable_field, field_value};

const RANGES: &str = "a list of addresses and networks";
const OWN_SECRET: &str = "a Secret of this namespace";
const BURST_MULTIPLIER: u32 = 5;
/// An annotation, and the one without which it protects nothing.
const DEPENDENCIES: [(&str, &str); 6] = [
    ("auth-type", "auth-secret"),
    ("auth-secret", "auth-type"),
    ("auth-signin", "auth-url"),
    ("auth-snippet", "auth-url"),
    ("auth-response-headers", "auth-url"),
    ("auth-tls-match-cn", "auth-tls-secret"),
];

/// The access rules of an Ingress. `None` if they are invalid.
#[must_use]
pub fn access_policy(ingress: &Object) -> Option<AccessPolicy> {
    read_access(&mut AnnotationReader::new(ingress), ingress.namespace())
}

pub(super) fn read_access(reader: &mut AnnotationReader<'_>, namespace: &str) -> Option<AccessPolicy> {
    for (name, needed) in DEPENDENCIES {
        if reader.text(name).is_some() && reader.text(needed).is_none() {
            reader.close(format!("{PREFIX}{name} needs {needed}"));
        }
    }
    let policy = AccessPolicy {
        allowed: read_allowed(reader),
        denied: reader.read_restriction("denylist-source-range", RANGES, parse_ranges).unwrap_or_default(),
        passwords: read_passwords(reader, namespace),
        external: read_external_check(reader, namespace),
        is_one_enough: reader.read("satisfy", "all or any", one_of([("all", false), ("any", true)]))
            == Some(true),
        certificate: read_certificate_check(reader, namespace),
        limits: read_limits(reader),
    };
    (!reader.is_closed).then_some(policy)
}

/// An empty list allows nobody. `0.0.0.0/0` is how charts say "everybody".
fn read_allowed(reader: &mut AnnotationReader<'_>) -> Option<Vec<IpNet>> {
    let name =
        ["allowlist-source-range", "whitelist-source-range"].into_iter().find(|name| reader.has(name))?;
    if reader.text(name).is_none() {
        reader.close(format!("{PREFIX}{name} is empty"));
    }
    reader.read_restriction(name, RANGES, parse_ranges).filter(|ranges| {
        !ranges.contains(&IpNet::default())
            || ranges.iter().any(|it| it.addr().is_ipv6() && it.prefix_len() > 0)
    })
}

fn read_passwords(
    reader: &mut AnnotationReader<'_>,
    namespace: &str,
) -> Option<(CredentialSource, HeaderValue)> {
    reader.read_restriction("auth-type", "basic", one_of([("basic", ())]))?;
    let kinds =
        one_of([("auth-file", CredentialKind::PasswordFile), ("auth-map", CredentialKind::PasswordMap)]);
    let kind = reader
        .read_restriction("auth-secret-type", "auth-file or auth-map", kinds)
        .unwrap_or(CredentialKind::PasswordFile);
    let users = reader
        .read_restriction("auth-secret", OWN_SECRET, |name| CredentialSource::new(namespace, name, kind))?;
    let challenge = reader.read("auth-realm", "one line", |realm| {
        field_value(&format!("Basic realm=\"{}\"", realm.replace(['"', '\\'], "")))
    });
    Some((users, challenge.unwrap_or(HeaderValue::from_static("Basic realm=\"\""))))
}

fn read_external_check(reader: &mut AnnotationReader<'_>, namespace: &str) -> Option<ExternalCheck> {
    let (server, host, target) =
        reader.read_restriction("auth-url", "a URL such as http://SERVICE.NAMESPACE.svc/check", |url| {
            parse_check_url(url, namespace)
        })?;
    let parameter =
        reader.read("auth-signin-redirect-param", "a parameter's name", parse_token).unwrap_or("rd");
    let sign_in = reader.read("auth-signin", UrlTemplate::FORM, |url| {
        let has_parameter =
            url.split(['?', '&']).skip(1).any(|pair| pair.split('=').next() == Some(parameter));
        let separator = if url.contains('?') { '&' } else { '?' };
        UrlTemplate::parse(&if has_parameter {
            url.to_owned()
        } else {
            format!("{url}{separator}{parameter}=$scheme://$http_host$escaped_request_uri")
        })
    });
    let copied_fields = reader.read_restriction("auth-response-headers", "a list of headers", |list| {
        split_list(list).map(editable_field).collect()
    });
    let method = reader.read_restriction("auth-method", "a method", |name| {
        name.parse().ok().filter(|it| it != Method::CONNECT)
    });
    let form = "a list of lines such as `proxy_set_header X-Forwarded-Host $http_host;`";
    let added_fields = reader.read_restriction("auth-snippet", form, parse_snippet);
    Some(ExternalCheck {
        added_fields: added_fields.unwrap_or_default(),
        copied_fields: copied_fields.unwrap_or_default(),
        server,
        host,
        target,
        method: method.unwrap_or_default(),
        sign_in,
    })
}

/// Reads the only directive that login servers ask for.
fn parse_snippet(snippet: &str) -> Option<Vec<(HeaderName, RequestPart)>> {
    let without_comments = snippet.lines().filter_map(|line| line.split('#').next());
    let directives = without_comments.flat_map(|line| line.split(';')).filter(|it| !it.trim().is_empty());
    let parse = |directive: &str| {
        let ["proxy_set_header", name, value] = Vec::from_iter(directive.split_whitespace())[..] else {
            return None;
        };
        let part = match value.trim_matches(['"', '\'']) {
            "$request_method" => RequestPart::Method,
            "$scheme" => RequestPart::Scheme,
            "$host" => RequestPart::Host,
            "$http_host" => RequestPart::HostWithPort,
            "$request_uri" => RequestPart::Target,
            _ => return None,
        };
        Some((editable_field(name)?, part))
    };
    directives.map(parse).collect()
}

fn parse_check_url(
    url: &str,
    own_namespace: &str,
) -> Option<(CheckServer, Option<HeaderValue>, UrlTemplate)> {
    let (scheme, rest) =
        url.split_once("://").filter(|(scheme, _)| ["http", "https", "$scheme"].contains(scheme))?;
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let template = UrlTemplate::parse(target)?;
    let path = target.split(['?', '$']).next()?.to_owned();
    if ["$host", "$http_host"].contains(&authority) {
        return Some((
            CheckServer { rule: Some(CheckRule { host: None, path }), service: None },
            None,
            template,
        ));
    }
    if authority.contains(['@', '$']) {
        return None;
    }
    let authority: Authority = authority.to_ascii_lowercase().parse().ok()?;
    let has_tls = scheme == "https";
    let port = authority.port_u16().unwrap_or(if has_tls { 443 } else { 80 });
    let service = |namespace: &str, name: &str| {
        Some(CheckService { namespace: namespace.to_owned(), name: name.to_owned(), port, has_tls })
    };
    let rule =
        authority.port().is_none().then(|| CheckRule { host: Some(authority.host().to_owned()), path });
    let server = match Vec::from_iter(authority.host().split_terminator('.'))[..] {
        [name] => CheckServer { rule: None, service: service(own_namespace, name) },
        [name, namespace, "svc"] | [name, namespace, "svc", "cluster", "local"] => {
            CheckServer { rule: None, service: service(namespace, name) }
        }
        [name, namespace] | [name, namespace, "svc", ..] => {
            CheckServer { rule, service: service(namespace, name) }
        }
        _ => CheckServer { rule: Some(rule?), service: None },
    };
    Some((server, authority.as_str().parse().ok(), template))
}

fn read_certificate_check(reader: &mut AnnotationReader<'_>, namespace: &str) -> Option<CertificateCheck> {
    use CertificateDemand::{Any, Valid, ValidOrNone};
    let demands = one_of([
        ("on", Some(Valid)),
        ("optional", Some(ValidOrNone)),
        ("optional_no_ca", Some(Any)),
        ("off", None),
    ]);
    let written =
        reader.read_restriction("auth-tls-verify-client", "on, off, optional or optional_no_ca", demands);
    let demand = written.unwrap_or(Some(Valid))?;
    if written.is_some() && reader.text("auth-tls-secret").is_none() {
        reader.close(format!("{PREFIX}auth-tls-verify-client needs auth-tls-secret"));
    }
    Some(CertificateCheck {
        issuers: reader.read_restriction("auth-tls-secret", OWN_SECRET, |name| {
            CredentialSource::new(namespace, name, CredentialKind::Issuers)
        })?,
        demand,
        depth: reader
            .read_restriction("auth-tls-verify-depth", "a whole number", |text| text.parse().ok())
            .unwrap_or(1),
        is_passed_on: reader.is_on("auth-tls-pass-certificate-to-upstream"),
        error_page: reader.read("auth-tls-error-page", "a URL", |url| {
            if url.starts_with("http") { field_value(url) } else { None }
        }),
        subject: reader.read_restriction(
            "auth-tls-match-cn",
            "a small pattern that starts with CN=",
            |text| if text.starts_with("CN=") { BoundedRegex::new(text).ok() } else { None },
        ),
    })
}

/// Zero means no limit.
fn read_limits(reader: &mut AnnotationReader<'_>) -> ClientLimits {
    let multiplier = reader.number("limit-burst-multiplier").filter(|it| *it > 0).unwrap_or(BURST_MULTIPLIER);
    let rates = [("limit-rpm", 60), ("limit-rps", 1)].into_iter().filter_map(|(name, seconds)| {
        let period = Duration::from_secs(seconds);
        Some(RequestRate { interval: period.checked_div(reader.number(name)?)?, credit: period * multiplier })
    });
    ClientLimits {
        rates: rates.collect(),
        concurrency: reader.number("limit-connections").filter(|it| *it > 0),
        exempt: ["limit-allowlist", "limit-whitelist"]
            .into_iter()
            .find_map(|name| reader.read(name, RANGES, parse_ranges))
            .unwrap_or_default(),
    }
}

fn parse_ranges(list: &str) -> Option<Vec<IpNet>> {
    split_list(list)
        .map(|entry| entry.parse().ok().or_else(|| Some(entry.parse::<IpAddr>().ok()?.into())))
        .collect()
}

pub(super) fn one_of<T, const N: usize>(choices: [(&'static str, T); N]) -> impl FnOnce(&str) -> Option<T> {
    move |text| choices.into_iter().find(|(name, _)| name.eq_ignore_ascii_case(text)).map(|(_, value)| value)
}
