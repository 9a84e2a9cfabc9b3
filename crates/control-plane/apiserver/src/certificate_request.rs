//! Reads the PKCS #10 request in a CertificateSigningRequest, for admission and for the signer.

use std::net::IpAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::pki_types::CertificateSigningRequestDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::prelude::{
    AttributeTypeAndValue, FromDer as _, GeneralName, ParsedExtension, X509CertificationRequest,
};
use xebec_apimachinery::object::Object;
use xebec_model::certificate_signing_request::spec;
use xebec_model::field::{Bytes, Field};

use crate::{MASTERS_GROUP, User};

/// The signer of client certificates for nodes only.
pub const NODE_CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client-kubelet";
/// The signer of certificates for the kubelet port.
pub const NODE_SERVING_SIGNER: &str = "kubernetes.io/kubelet-serving";
/// The signers that the masters implement.
pub const SIGNERS: [&str; 3] =
    ["kubernetes.io/kube-apiserver-client", NODE_CLIENT_SIGNER, NODE_SERVING_SIGNER];
/// The prefix of the groups by which masters recognize each other.
const INTERNAL_GROUP_PREFIX: &str = "xebec:";

/// What a request asks to have certified.
pub struct CertificateRequest {
    /// The common name and the organizations.
    pub subject: User,
    /// The IP addresses among the alternative names.
    pub addresses: Vec<IpAddr>,
    /// The SubjectPublicKeyInfo, DER.
    pub public_key: Vec<u8>,
    /// Whether the signature proves that the sender has the private key. It is also `false` for an
    /// algorithm that only another signer may know.
    pub is_key_proven: bool,
}

impl CertificateRequest {
    /// Parses `spec.request`.
    ///
    /// # Errors
    /// What is wrong with the field.
    pub fn from_object(object: &Object) -> Result<Self, String> {
        let der = CertificateSigningRequestDer::from_pem_slice(&decode_field(object, spec::REQUEST));
        let der = der.map_err(|_| "PEM block type must be CERTIFICATE REQUEST")?;
        let (_, request) = X509CertificationRequest::from_der(&der)
            .map_err(|error| format!("it is not a PKCS #10 request: {error}"))?;
        let content = &request.certification_request_info;
        let text = |attribute: &AttributeTypeAndValue<'_>| attribute.as_str().ok().map(str::to_owned);
        let subject = User {
            // Of several names, Go shows the last one to the approver.
            name: content.subject.iter_common_name().last().and_then(text).unwrap_or_default(),
            groups: content.subject.iter_organization().filter_map(text).collect(),
            ..User::default()
        };
        Ok(Self {
            subject,
            addresses: requested_addresses(&request),
            public_key: content.subject_pki.raw.to_vec(),
            is_key_proven: request.verify_signature().is_ok(),
        })
    }

    /// A requested group that would bypass authorization, or open the masters' peer port.
    #[must_use]
    pub fn reserved_group(&self) -> Option<&str> {
        let mut groups = self.subject.groups.iter().map(String::as_str);
        groups.find(|group| *group == MASTERS_GROUP || group.starts_with(INTERNAL_GROUP_PREFIX))
    }
}

fn requested_addresses(request: &X509CertificationRequest<'_>) -> Vec<IpAddr> {
    let names = request.requested_extensions().into_iter().flatten().flat_map(|extension| match extension {
        ParsedExtension::SubjectAlternativeName(names) => names.general_names.as_slice(),
        _ => &[],
    });
    let addresses = names.filter_map(|name| {
        let GeneralName::IPAddress(bytes) = *name else { return None };
        <[u8; 4]>::try_from(bytes)
            .map(IpAddr::from)
            .or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from))
            .ok()
    });
    // Go takes ::ffff:10.0.0.1 for 10.0.0.1.
    addresses.map(|address| address.to_canonical()).collect()
}

/// The bytes in a base64 field, which may have line breaks.
pub(crate) fn decode_field(object: &Object, field: Field<Object, Bytes>) -> Vec<u8> {
    STANDARD.decode(field.text(object).replace(['\r', '\n'], "")).unwrap_or_default()
}
