//! The certificate with which a master speaks for users toward aggregated API servers.
//!
//! It has a CA of its own, so that no certificate of a user can pass for it. That CA is derived from the key
//! of the cluster's CA, and Ed25519 signs deterministically: all masters get the same one without storing it.

use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};
use ring::hmac;
use xebec_apiserver::FrontProxy;

use super::{CertificateAuthority, ClusterKeys};
use crate::error::MasterError;

/// The name of the CA, and the label from which its key is derived.
const CA_NAME: &str = "xebec-front-proxy-ca";
/// What precedes the seed in the PKCS #8 form of an Ed25519 key (RFC 8410, section 10.3).
const ED25519_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";

/// Issues this master's certificate. It does not expire: its key exists only in this process.
///
/// # Errors
/// [`MasterError::Certificate`].
pub(crate) fn issue_front_proxy(keys: &ClusterKeys) -> Result<FrontProxy, MasterError> {
    let mut client = named(FrontProxy::COMMON_NAME, KeyUsagePurpose::DigitalSignature);
    client.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    client.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    let (ca, ca_key) = derive_ca(keys.authority())?;
    let proxy_ca = |authority| derive_ca(authority).and_then(|(ca, key)| Ok(ca.self_signed(&key)?.pem()));
    Ok(FrontProxy {
        client_ca: keys.accepted_authorities().map(CertificateAuthority::certificate).collect(),
        proxy_ca: keys.accepted_authorities().map(proxy_ca).collect::<Result<_, _>>()?,
        certificate: client.signed_by(&key, &Issuer::new(ca, ca_key))?.pem(),
        key: key.serialize_pem(),
    })
}

fn derive_ca(authority: &CertificateAuthority) -> Result<(CertificateParams, KeyPair), MasterError> {
    let seed = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, authority.key().as_bytes()), CA_NAME.as_bytes());
    let pkcs8 = [ED25519_PREFIX, seed.as_ref()].concat();
    let mut ca = named(CA_NAME, KeyUsagePurpose::KeyCertSign);
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    Ok((ca, KeyPair::from_pkcs8_der_and_sign_algo(&pkcs8.into(), &rcgen::PKCS_ED25519)?))
}

fn named(name: &str, usage: KeyUsagePurpose) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.key_usages = vec![usage];
    params
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn masters_of_one_cluster_share_a_ca_that_is_not_the_clusters() {
        let now = "2026-11-24T10:00:00Z".parse().expect("a time");
        let [own, other] = ["a", "b"].map(|id| ClusterKeys::create(id, now).expect("a CA"));
        let [first, second, foreign] = [&own, &own, &other].map(|ca| issue_front_proxy(ca).expect("issued"));
        assert_eq!(first.proxy_ca, second.proxy_ca);
        let proxy_ca = CertificateAuthority::load(&first.proxy_ca, "").expect("a certificate");
        proxy_ca.assert_passes_strict_check(&second.certificate);
        let user = proxy_ca.user_ignoring_expiry(&second.certificate).expect("trusted");
        assert_eq!(user.name, FrontProxy::COMMON_NAME);
        assert_eq!(proxy_ca.user_ignoring_expiry(&foreign.certificate), None);
        assert_eq!(own.authority().user_ignoring_expiry(&first.certificate), None);
    }
}
