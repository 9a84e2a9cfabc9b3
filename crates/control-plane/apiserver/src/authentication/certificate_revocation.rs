//! Refuses client certificates that TLS still accepts: revoked ones, and those of a CA that was replaced.
//!
//! Both are records of the state, so they hold for open connections too. A revocation names the key and not the
//! certificate, because anybody can turn an ECDSA signature into a second valid one.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use x509_parser::prelude::{FromDer as _, X509Certificate};
use xebec_apimachinery::error::ApiError;
use xebec_state::{Key, ObjectEntry, State};
use xebec_transport::pinned::hash;

use super::{node_key, unauthorized};
use crate::User;
use crate::request::context::{AUTHENTICATED_GROUP, NODES_GROUP};

/// The resource of [`Revocation`]s.
pub const REVOCATIONS: &str = "xebec/revocations";
/// The resource that has a record for each replaced CA.
pub const REPLACED_CAS: &str = "xebec/replaced-cas";
/// The most that RFC 5280 allows. Earlier releases used fewer.
const SERIAL_BYTES: usize = 20;
const NEW_CERTIFICATE_ADVICE: &str = "get a new one; for the admin, run `xebec kubeconfig` on a master";

/// The end of the certificates of one key, or of all that a user had at the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revocation {
    /// The name in the certificates.
    pub user: String,
    /// The key, as [`node_key::fingerprint`] gives it. `None` for all keys of the user.
    pub key: Option<String>,
    /// The time of the revocation.
    pub revoked_at: Timestamp,
    /// The user who asked for it.
    pub revoked_by: String,
}

impl Revocation {
    /// Where this revocation is stored.
    #[must_use]
    pub fn store_key(&self) -> Key {
        self.key.as_deref().map_or_else(|| user_record(&self.user), key_record)
    }

    /// All revocations that can be read.
    pub fn list(state: &State) -> impl Iterator<Item = Self> {
        state.list(REVOCATIONS, None).filter_map(|(_, _, entry)| Self::decode(entry))
    }

    fn decode(entry: &ObjectEntry) -> Option<Self> {
        serde_json::from_slice(&entry.value).ok()
    }
}

/// The last valid second of a certificate, in Unix time. TLS checks it only when a connection opens.
#[derive(Clone, Copy, Debug)]
pub(super) struct CertificateExpiry(i64);

impl CertificateExpiry {
    /// A certificate that cannot be read counts as expired.
    pub(super) fn from_der(der: &[u8]) -> Self {
        X509Certificate::from_der(der)
            .map_or(Self(i64::MIN), |(_, certificate)| Self::from_certificate(&certificate))
    }

    pub(super) fn from_certificate(certificate: &X509Certificate<'_>) -> Self {
        Self(certificate.validity().not_after.timestamp())
    }

    pub(super) fn check(self, now: Timestamp) -> Result<(), ApiError> {
        if now.as_second() > self.0 {
            return Err(unauthorized(format!("this certificate has expired: {NEW_CERTIFICATE_ADVICE}")));
        }
        Ok(())
    }
}

fn key_record(fingerprint: &str) -> Key {
    Key::new(REVOCATIONS, "", fingerprint)
}

/// A user's name may be any text.
fn user_record(name: &str) -> Key {
    Key::new(REVOCATIONS, "", &format!("user:{}", hash(name.as_bytes())))
}

/// Where the record of a replaced CA with this subject (DER) is stored.
#[must_use]
pub fn replaced_ca_key(subject: &[u8]) -> Key {
    Key::new(REPLACED_CAS, "", &hash(subject))
}

/// A serial number that tells when its certificate was issued. The validity does not: it begins earlier, for slow clocks.
#[must_use]
pub fn serial_number(now: Timestamp, mut random: [u8; SERIAL_BYTES]) -> [u8; SERIAL_BYTES] {
    // The first byte keeps the number positive, and at its full length.
    random[0] = 1;
    random[1..9].copy_from_slice(&now.as_microsecond().to_be_bytes());
    random
}

/// `None` for a certificate of an earlier release.
fn issued_at(certificate: &X509Certificate<'_>) -> Option<Timestamp> {
    let serial = <&[u8; SERIAL_BYTES]>::try_from(certificate.raw_serial()).ok()?;
    Timestamp::from_microsecond(i64::from_be_bytes(*serial[1..].first_chunk()?)).ok()
}

/// Whether the issuer of a certificate that TLS has verified was replaced since.
#[must_use]
pub fn is_of_replaced_ca(der: &[u8], state: &State) -> bool {
    state.count(REPLACED_CAS) > 0
        && X509Certificate::from_der(der).is_ok_and(|(_, certificate)| {
            state.get(&replaced_ca_key(certificate.issuer().as_raw())).is_some()
        })
}

/// Checks the certificate (DER) with which a user has authenticated.
///
/// # Errors
/// `Unauthorized`, with the reason.
pub fn check(der: &[u8], user: &User, state: &State) -> Result<(), ApiError> {
    // Its own key proves a registered node, so one that was off during a rotation still gets a new certificate.
    // It proves no further group: a stolen host may have a node's key and the old CA's.
    let is_only_a_node = || {
        node_key::is_registered(user, state)
            && user.groups.iter().all(|group| [NODES_GROUP, AUTHENTICATED_GROUP].contains(&group.as_str()))
    };
    if is_of_replaced_ca(der, state) && !is_only_a_node() {
        return Err(unauthorized(format!(
            "the CA of this certificate was replaced: {NEW_CERTIFICATE_ADVICE}"
        )));
    }
    if state.count(REVOCATIONS) == 0 {
        return Ok(());
    }
    let (_, certificate) = X509Certificate::from_der(der).map_err(unauthorized)?;
    let is_older = |entry| {
        let revoked_at = Revocation::decode(entry).map_or(Timestamp::MAX, |it| it.revoked_at);
        issued_at(&certificate) <= Some(revoked_at)
    };
    if state.get(&key_record(&node_key::fingerprint(certificate.public_key().raw))).is_some()
        || state.get(&user_record(&user.name)).is_some_and(is_older)
    {
        return Err(unauthorized(format!("this certificate was revoked: {NEW_CERTIFICATE_ADVICE}")));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DnType, KeyPair};
    use xebec_json::json;
    use xebec_state::{Operation, Transaction};

    use super::*;

    #[test]
    fn replaced_ca_vouches_only_for_a_registered_node_without_further_groups() {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "system:node:n1");
        params.distinguished_name.push(DnType::OrganizationName, NODES_GROUP);
        let certificate = params.self_signed(&KeyPair::generate().expect("a key")).expect("signed");
        let der = certificate.der();
        let node = crate::authentication::certificate(der).expect("a user");
        let admin =
            User { groups: vec![NODES_GROUP.to_owned(), "system:masters".to_owned()], ..node.clone() };
        let mut state = State::default();
        let mut accepted_after = |key: Key, value: xebec_json::Value| {
            let operations = vec![Operation::Put(key, value.to_string().into())];
            state.apply(&Transaction { operations, ..Transaction::default() }, 1);
            [&node, &admin].map(|user| check(der, user, &state).is_ok())
        };
        let issuer = replaced_ca_key(X509Certificate::from_der(der).expect("parses").1.issuer().as_raw());
        assert_eq!(accepted_after(issuer, json!({})), [false, false]);
        let bound = json!({"metadata": {"annotations": {node_key::NODE_KEY: node_key::proven_by(&node)}}});
        assert_eq!(accepted_after(Key::new("nodes", "", "n1"), bound), [true, false]);
    }
}
