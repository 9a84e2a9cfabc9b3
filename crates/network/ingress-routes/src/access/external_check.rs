//! Asks a Service whether a request may pass, with the fields that ingress-nginx sends.
//!
//! The Service is found when the table is built, and never by DNS. So neither a client nor the author of an Ingress
//! can aim the ingress at anything else.

use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, HOST, UPGRADE};
use http::{HeaderName, HeaderValue, Method, request};

use crate::ingress_table::normalize_host;
use crate::route_policy::{UrlTemplate, field_value, to_location, to_target};
use crate::{ErrorReason, RoutedRequest};

/// Who is asked, and what becomes of the answer.
#[derive(Debug)]
pub struct ExternalCheck {
    /// The fields of the answer that the endpoint gets. The client's are removed.
    pub copied_fields: Vec<HeaderName>,
    pub(crate) server: CheckServer,
    /// `None` for that of the request.
    pub(crate) host: Option<HeaderValue>,
    pub(crate) target: UrlTemplate,
    pub(crate) method: Method,
    pub(crate) added_fields: Vec<(HeaderName, RequestPart)>,
    pub(crate) sign_in: Option<UrlTemplate>,
}

/// What the host of `auth-url` may stand for. One such as `login.auth` may be both.
#[derive(Debug)]
pub(crate) struct CheckServer {
    pub(crate) rule: Option<CheckRule>,
    pub(crate) service: Option<CheckService>,
}

/// The rule of an Ingress.
#[derive(Debug)]
pub(crate) struct CheckRule {
    /// `None` for that of the protected rule.
    pub(crate) host: Option<String>,
    pub(crate) path: String,
}

#[derive(Debug)]
pub(crate) struct CheckService {
    pub(crate) namespace: String,
    pub(crate) name: String,
    pub(crate) port: u16,
    pub(crate) has_tls: bool,
}

/// A part of the client's request that the question repeats in a field.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RequestPart {
    Method,
    Scheme,
    Host,
    HostWithPort,
    Target,
}

impl ExternalCheck {
    /// The question about a request. It has no body.
    ///
    /// # Errors
    /// If the request's target makes that of the question invalid.
    pub fn question(&self, request: &RoutedRequest<'_>) -> Result<request::Parts, ErrorReason> {
        let mut head = request.head.clone();
        head.uri = to_target(self.target.expand(request, None))?.into();
        head.method = self.method.clone();
        for name in [CONNECTION, CONTENT_LENGTH, EXPECT, UPGRADE] {
            head.headers.remove(name);
        }
        if let Some(host) = &self.host {
            head.headers.insert(HOST, host.clone());
        }
        let scheme = if request.is_https { "https" } else { "http" };
        let target = request.target();
        for (name, value) in [
            ("x-original-url", format!("{scheme}://{}{target}", request.host()).as_str()),
            ("x-original-uri", target),
            ("x-original-method", request.head.method.as_str()),
            ("x-auth-request-redirect", target),
            ("x-sent-from", "nginx-ingress-controller"),
        ] {
            head.headers.insert(name, field_value(value).unwrap_or(HeaderValue::from_static("")));
        }
        for (name, part) in &self.added_fields {
            let value = match part {
                RequestPart::Method => request.head.method.as_str(),
                RequestPart::Scheme => scheme,
                RequestPart::Host => &normalize_host(request.host()),
                RequestPart::HostWithPort => request.host(),
                RequestPart::Target => target,
            };
            head.headers.insert(name, field_value(value).unwrap_or(HeaderValue::from_static("")));
        }
        Ok(head)
    }

    /// Where a client is sent after a 401.
    #[must_use]
    pub fn sign_in_location(&self, request: &RoutedRequest<'_>) -> Option<HeaderValue> {
        to_location(self.sign_in.as_ref()?.expand(request, None)).ok()
    }
}
