//! Client certificates for Ingresses. As in ingress-nginx they hold for a whole host, and a request fails instead of its handshake.

use std::sync::Arc;

use http::HeaderValue;

use super::CredentialSource;
use crate::ingress::ingress_table::normalize_host;
use crate::ingress::pattern::{BoundedRegex, ByteText, MatchBudget};
use crate::ingress::{IngressBackend, IngressTable, RoutedRequest};

/// What a client's certificate must be.
#[derive(Debug)]
pub struct CertificateCheck {
    /// The CAs.
    pub issuers: CredentialSource,
    /// Which clients fail.
    pub demand: CertificateDemand,
    /// How many intermediate certificates a client may bring.
    pub depth: usize,
    /// Whether the endpoint gets the certificate itself.
    pub is_passed_on: bool,
    /// Where a client that fails is sent.
    pub error_page: Option<HeaderValue>,
    pub(in crate::ingress) subject: Option<BoundedRegex>,
}

/// Which clients pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CertificateDemand {
    /// Those with a valid certificate.
    Valid,
    /// Also those without one.
    ValidOrNone,
    /// All.
    Any,
}

impl CertificateCheck {
    /// `subject` is that of a valid certificate.
    #[must_use]
    pub fn allows_subject(&self, subject: Option<&str>) -> bool {
        self.subject.as_ref().is_none_or(|pattern| {
            subject.is_some_and(|text| {
                MatchBudget::default().try_match(pattern, &ByteText::new(text.bytes())) == Ok(true)
            })
        })
    }
}

impl IngressBackend {
    /// The check that its own Ingress asks for.
    #[must_use]
    pub fn certificate_check(&self) -> Option<&CertificateCheck> {
        self.policy.access.as_ref()?.certificate.as_ref()
    }
}

impl IngressTable {
    /// Whether a handshake for this name asks for a certificate.
    #[must_use]
    pub fn asks_for_certificate(&self, name: &str) -> bool {
        !self.narrowest_rules(name).certificate_demanders.is_empty()
    }

    /// The Ingress whose check applies to a request. One never reaches the rules of an older Ingress of another namespace, or the solver of
    /// an ACME challenge.
    #[must_use]
    pub fn certificate_demander<'a>(
        &'a self,
        rule: &'a Arc<IngressBackend>,
        request: &RoutedRequest<'_>,
    ) -> Option<&'a Arc<IngressBackend>> {
        if rule.certificate_check().is_some() {
            return Some(rule);
        }
        if !self.has_restrictions || (!request.is_https && request.is_acme_challenge()) {
            return None;
        }
        let of_host = || self.narrowest_rules(&normalize_host(request.host())).certificate_demanders.iter();
        of_host()
            .find(|it| it.namespace == rule.namespace)
            .or_else(|| of_host().find(|it| it.rank < rule.rank))
    }
}
