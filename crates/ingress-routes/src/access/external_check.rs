//! Asks a Service whether a request may pass, with the fields that ingress-nginx sends.
//!
//! The Service is found when the table is built, and never by DNS. So neither a client nor the author of an Ingress
//! can aim the ingress at anything else.

use http::header::{CONNECTION, CONTENT_LENGTH, EXPECT, HOST, UPGRADE};
use http::{HeaderName, HeaderValue, Method, request};

use crate::route_policy::{UrlTemplate, to_location, to_target};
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
    pub(crate) sign_in: Option<UrlTemplate>,
}

#[derive(Debug)]
pub(crate) enum CheckServer {
    Service {
        namespace: String,
        name: String,
        port: u16,
        has_tls: bool,
    },
    /// The rule of an Ingress. Without a host, one beside the protected rule.
    Rule {
        host: Option<String>,
        path: String,
    },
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
            head.headers.insert(name, value.parse().unwrap_or(HeaderValue::from_static("")));
        }
        Ok(head)
    }

    /// Where a client is sent after a 401.
    #[must_use]
    pub fn sign_in_location(&self, request: &RoutedRequest<'_>) -> Option<HeaderValue> {
        to_location(self.sign_in.as_ref()?.expand(request, None)).ok()
    }
}
