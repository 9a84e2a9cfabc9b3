//! Who may use a rule, and how often. The ingress carries out the checks that need time or state.

mod client_certificates;
mod credentials;
mod external_check;

use std::net::IpAddr;
use std::time::Duration;

use http::HeaderValue;
use ipnet::IpNet;

pub use self::client_certificates::{CertificateCheck, CertificateDemand};
pub use self::credentials::{
    CREDENTIALS_PREFIX, CredentialCopies, CredentialError, CredentialKind, CredentialSource, HashScheme,
    find_locked_user,
};
pub use self::external_check::ExternalCheck;
pub(crate) use self::external_check::{CheckRule, CheckServer, CheckService, RequestPart};

/// The access rules of one Ingress.
#[derive(Debug, Default)]
pub struct AccessPolicy {
    pub(crate) allowed: Option<Vec<IpNet>>,
    pub(crate) denied: Vec<IpNet>,
    /// The users, and the value of `WWW-Authenticate`.
    pub passwords: Option<(CredentialSource, HeaderValue)>,
    /// The Service that judges each request.
    pub external: Option<ExternalCheck>,
    /// Whether one of an allowed address, a password and the external check is enough.
    pub is_one_enough: bool,
    pub(crate) certificate: Option<CertificateCheck>,
    pub(crate) limits: ClientLimits,
}

/// What a client's address earns it.
#[derive(Debug, PartialEq, Eq)]
pub enum AddressVerdict {
    /// A 403.
    Denied,
    /// Access without a login.
    Admitted,
    /// The chance to log in.
    MustLogIn,
}

/// The limits for each address, in each ingress pod.
#[derive(Debug, Default)]
pub struct ClientLimits {
    /// All of these apply.
    pub rates: Vec<RequestRate>,
    /// How many requests may run at a time.
    pub concurrency: Option<u32>,
    pub(crate) exempt: Vec<IpNet>,
}

/// A rate with its burst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct RequestRate {
    /// The time that one request uses up.
    pub interval: Duration,
    /// How much time a client may use up in advance.
    pub credit: Duration,
}

impl AccessPolicy {
    /// Applies the source ranges.
    #[must_use]
    pub fn judge_address(&self, client: IpAddr) -> AddressVerdict {
        match (self.allowed.as_ref().map(|ranges| contains(ranges, client)), self.has_login()) {
            _ if contains(&self.denied, client) => AddressVerdict::Denied,
            (Some(false), true) if self.is_one_enough => AddressVerdict::MustLogIn,
            (Some(false), _) => AddressVerdict::Denied,
            (Some(true), true) if self.is_one_enough => AddressVerdict::Admitted,
            (_, true) => AddressVerdict::MustLogIn,
            (_, false) => AddressVerdict::Admitted,
        }
    }

    /// `None` for a client that is exempt.
    #[must_use]
    pub fn limits_for(&self, client: IpAddr) -> Option<&ClientLimits> {
        (!contains(&self.limits.exempt, client)).then_some(&self.limits)
    }

    /// Whether the client's address decides, so that it must not be a node's.
    #[must_use]
    pub fn has_source_ranges(&self) -> bool {
        self.allowed.is_some() || !self.denied.is_empty()
    }

    /// The parts of Secrets that it needs.
    pub fn credential_sources(&self) -> impl Iterator<Item = &CredentialSource> {
        self.passwords
            .iter()
            .map(|(users, _)| users)
            .chain(self.certificate.iter().map(|check| &check.issuers))
    }

    /// The namespace of the Service that `auth-url` names.
    #[must_use]
    pub fn check_namespace(&self) -> Option<&str> {
        Some(&self.external.as_ref()?.server.service.as_ref()?.namespace)
    }

    pub(crate) fn has_login(&self) -> bool {
        self.passwords.is_some() || self.external.is_some()
    }

    pub(crate) fn has_limits(&self) -> bool {
        !self.limits.rates.is_empty() || self.limits.concurrency.is_some()
    }

    /// Whether it keeps anybody out. Limits alone do not.
    pub(crate) fn protects(&self) -> bool {
        self.has_source_ranges() || self.has_login() || self.certificate.is_some()
    }
}

fn contains(ranges: &[IpNet], address: IpAddr) -> bool {
    ranges.iter().any(|range| range.contains(&address.to_canonical()))
}
