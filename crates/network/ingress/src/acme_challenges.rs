//! Answers the challenges of the leader's open order, on every port and before any rule. All others take their
//! usual way, so cert-manager's solvers keep working.

use std::sync::Arc;

use rcgen::{CertificateParams, CustomExtension, KeyPair};
use ring::digest::{SHA256, digest};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::ClientHello;
use rustls::sign::CertifiedKey;
use xebec_ingress_routes::acme::AcmeChallenge;
use xebec_user_certificates::key_pair;

pub(crate) const ACME_PROTOCOL: &[u8] = b"acme-tls/1";

/// The body for HTTP-01.
pub(crate) fn answer_for_token(challenges: &[AcmeChallenge], token: &str) -> Option<String> {
    challenges
        .iter()
        .map(|it| &it.key_authorization)
        .find(|answer| answer.split('.').next() == Some(token))
        .cloned()
}

/// The certificate for TLS-ALPN-01 (RFC 8737).
pub(crate) fn certificate_for_hello(
    challenges: &[AcmeChallenge],
    hello: &ClientHello<'_>,
) -> Option<Arc<CertifiedKey>> {
    let challenge = challenges.iter().find(|it| it.is_tls && hello.server_name() == Some(&it.host))?;
    hello.alpn()?.find(|protocol| *protocol == ACME_PROTOCOL)?;
    let mut params = CertificateParams::new([challenge.host.clone()]).ok()?;
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).ok()?;
    params.custom_extensions.push(CustomExtension::new_acme_identifier(
        digest(&SHA256, challenge.key_authorization.as_bytes()).as_ref(),
    ));
    key_pair(vec![params.self_signed(&key).ok()?.into()], PrivateKeyDer::Pkcs8(key.serialize_der().into()))
        .ok()
        .map(Arc::new)
}
