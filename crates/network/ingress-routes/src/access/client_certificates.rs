//! Client certificates for Ingresses. As in ingress-nginx they hold for a whole host, and a request fails instead
//! of its handshake.

use http::HeaderValue;

use super::CredentialSource;
use crate::pattern::{BoundedRegex, ByteText, MatchBudget};
use crate::{IngressBackend, IngressTable};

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
    pub(crate) subject: Option<BoundedRegex>,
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
    /// The check that its own Ingress asks for, or else another Ingress of its host.
    #[must_use]
    pub fn certificate_check(&self) -> Option<&CertificateCheck> {
        [self.policy.access.as_ref(), self.host_access.get()]
            .into_iter()
            .find_map(|access| access?.certificate.as_ref())
    }
}

impl IngressTable {
    /// Whether a handshake for this name asks for a certificate: whether a request can reach a rule that needs one.
    #[must_use]
    pub fn asks_for_certificate(&self, name: &str) -> bool {
        let decisive =
            self.scopes(name).find(|rules| !rules.certificate_demanders.is_empty() || rules.root().is_some());
        decisive.is_some_and(|rules| !rules.certificate_demanders.is_empty())
    }
}
