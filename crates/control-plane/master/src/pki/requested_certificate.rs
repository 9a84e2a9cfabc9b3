//! Issues the certificate of a CertificateSigningRequest.
//!
//! Only the key, the common name, the organizations and a server's address come from the request. A certificate
//! is for a client or for a server, never for both. It has no reserved group, no reserved address and no DNS
//! name, so it does not pass as a master on either port.
//!
//! This file writes the DER (RFC 5280, section 4.1) itself, because rcgen allows one organization only.

use std::net::IpAddr;

use jiff::{SignedDuration, Timestamp};
use rcgen::{KeyPair, SigningKey as _};
use xebec_apimachinery::object::Object;
use xebec_apiserver::User;
use xebec_apiserver::authentication::certificate_revocation::serial_number;
use xebec_apiserver::certificate_request::{CertificateRequest, NODE_CLIENT_SIGNER, NODE_SERVING_SIGNER};
use xebec_model::certificate_signing_request::spec;
use yasna::models::{ObjectIdentifier, TaggedDerValue};
use yasna::{DERWriter, Tag, construct_der, tags};

use super::authority::SKEW_SECONDS;
use super::{CertificateAuthority, ReservedAddresses};

const MAX_LIFETIME_SECONDS: i64 = 365 * 86_400;

const ECDSA_WITH_SHA256: &[u64] = &[1, 2, 840, 10045, 4, 3, 2];
const COMMON_NAME: &[u64] = &[2, 5, 4, 3];
const ORGANIZATION: &[u64] = &[2, 5, 4, 10];
const EXTENDED_KEY_USAGE: &[u64] = &[2, 5, 29, 37];
const ALTERNATIVE_NAME: &[u64] = &[2, 5, 29, 17];
const AUTHORITY_KEY_IDENTIFIER: &[u64] = &[2, 5, 29, 35];
const SERVER_AUTH: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 1];
const CLIENT_AUTH: &[u64] = &[1, 3, 6, 1, 5, 5, 7, 3, 2];

impl CertificateAuthority {
    /// The certificate for an approved CertificateSigningRequest, PEM.
    ///
    /// # Errors
    /// Why the request cannot be signed.
    pub(crate) fn sign_requested(
        &self,
        object: &Object,
        reserved: &ReservedAddresses,
        now: Timestamp,
    ) -> Result<String, String> {
        let request =
            CertificateRequest::from_object(object).map_err(|why| format!("spec.request: {why}"))?;
        let is_server = spec::SIGNER_NAME.get(object) == NODE_SERVING_SIGNER;
        check(object, &request, if is_server { "server auth" } else { "client auth" })?;
        let mut extensions = if is_server {
            server_extensions(server_address(&request, reserved)?)
        } else {
            vec![extension(EXTENDED_KEY_USAGE, oid(CLIENT_AUTH))]
        };
        extensions.extend(self.key_identifier().map(authority_key_extension));
        let seconds = spec::EXPIRATION_SECONDS
            .find(object)
            .unwrap_or(MAX_LIFETIME_SECONDS)
            .clamp(0, MAX_LIFETIME_SECONDS);
        let validity = [-SKEW_SECONDS, seconds].map(|offset| now + SignedDuration::from_secs(offset));
        let issuer = self.subject().map_err(|error| error.to_string())?;
        let serial = serial_number(now, rand::random());
        let content = signed_content(&request, &issuer, &serial, validity, &sequence(&extensions));
        let signature = KeyPair::from_pem(self.key()).and_then(|key| key.sign(&content));
        let signature = signature.map_err(|error| error.to_string())?;
        let signature = construct_der(|der| der.write_bitvec_bytes(&signature, signature.len() * 8));
        let certificate = sequence(&[content, sequence(&[oid(ECDSA_WITH_SHA256)]), signature]);
        let format = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
        Ok(pem::encode_config(&pem::Pem::new("CERTIFICATE", certificate), format))
    }
}

fn check(object: &Object, request: &CertificateRequest, usage: &str) -> Result<(), String> {
    let allowed = [usage, "digital signature", "key encipherment"];
    let usages: Vec<&str> = spec::USAGES.get(object).collect();
    let is_node = request.subject.node().is_some() && request.subject.groups.len() == 1;
    if let Some(group) = request.reserved_group() {
        Err(format!("spec.request: the organization {group:?} is reserved"))
    } else if !request.is_key_proven {
        Err("spec.request: its signature is wrong, or not RSA, ECDSA P-256 or P-384, or Ed25519".into())
    } else if request.subject.name.is_empty() {
        Err("spec.request: the subject needs a common name, which is the user's name".into())
    } else if !usages.contains(&usage) || !usages.iter().all(|usage| allowed.contains(usage)) {
        Err(format!("spec.usages: must contain {usage:?}, and nothing but {allowed:?}"))
    } else if matches!(spec::SIGNER_NAME.get(object), NODE_CLIENT_SIGNER | NODE_SERVING_SIGNER) && !is_node {
        Err("spec.request: the subject must be O=system:nodes, CN=system:node:NAME".into())
    } else {
        Ok(())
    }
}

fn server_address(request: &CertificateRequest, reserved: &ReservedAddresses) -> Result<IpAddr, String> {
    match request.addresses[..] {
        [address] if reserved.contains(address) => Err(format!(
            "spec.request: a certificate for {address} would pass as a master, a Service or a pod: \
             set kubelet.certificate on the node, or scrape it without verification"
        )),
        [address] => Ok(address),
        _ => Err("spec.request: the alternative names must have exactly one IP address".into()),
    }
}

fn server_extensions(address: IpAddr) -> Vec<Vec<u8>> {
    let octets = match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    };
    let name =
        construct_der(|der| der.write_tagged_implicit(Tag::context(7), |der| der.write_bytes(&octets)));
    vec![extension(EXTENDED_KEY_USAGE, oid(SERVER_AUTH)), extension(ALTERNATIVE_NAME, name)]
}

fn authority_key_extension(identifier: &[u8]) -> Vec<u8> {
    let identifier =
        construct_der(|der| der.write_tagged_implicit(Tag::context(0), |der| der.write_bytes(identifier)));
    extension(AUTHORITY_KEY_IDENTIFIER, identifier)
}

/// An extension whose value is a list of one item.
fn extension(kind: &[u64], item: Vec<u8>) -> Vec<u8> {
    sequence(&[oid(kind), construct_der(|der| der.write_bytes(&sequence(&[item])))])
}

/// The `TBSCertificate`. Without basic constraints it cannot issue others.
fn signed_content(
    request: &CertificateRequest,
    issuer: &[u8],
    serial: &[u8],
    validity: [Timestamp; 2],
    extensions: &[u8],
) -> Vec<u8> {
    sequence(&[
        construct_der(|der| der.write_tagged(Tag::context(0), |version| version.write_u8(2))),
        construct_der(|der| der.write_bigint_bytes(serial, true)),
        sequence(&[oid(ECDSA_WITH_SHA256)]),
        issuer.to_vec(),
        sequence(&validity.map(|time| construct_der(|der| write_time(der, time)))),
        subject(&request.subject),
        request.public_key.clone(),
        construct_der(|der| der.write_tagged(Tag::context(3), |der| der.write_der(extensions))),
    ])
}

fn subject(user: &User) -> Vec<u8> {
    let attributes = user.groups.iter().map(|group| (ORGANIZATION, group)).chain([(COMMON_NAME, &user.name)]);
    let names = attributes.map(|(kind, text)| {
        let attribute = sequence(&[oid(kind), construct_der(|der| der.write_utf8_string(text))]);
        construct_der(|der| der.write_set_of(|set| set.next().write_der(&attribute)))
    });
    sequence(&names.collect::<Vec<_>>())
}

/// Years before 2050 have two digits.
fn write_time(der: DERWriter<'_>, time: Timestamp) {
    let text = time.strftime("%Y%m%d%H%M%SZ").to_string();
    let (tag, text) = if text.as_str() < "2050" {
        (tags::TAG_UTCTIME, &text[2..])
    } else {
        (tags::TAG_GENERALIZEDTIME, &*text)
    };
    der.write_tagged_der(&TaggedDerValue::from_tag_and_bytes(tag, text.into()));
}

fn sequence(items: &[Vec<u8>]) -> Vec<u8> {
    construct_der(|der| der.write_sequence(|list| items.iter().for_each(|item| list.next().write_der(item))))
}

fn oid(components: &[u64]) -> Vec<u8> {
    construct_der(|der| der.write_oid(&ObjectIdentifier::from_slice(components)))
}
