//! What users demand of a peer's certificate: an issuer from their bundle, and perhaps a URI.

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::extensions::GeneralName;
use x509_parser::objects::{oid_registry, oid2abbrev};
use x509_parser::parse_x509_certificate;
use x509_parser::x509::X509Name;

/// Enough for all public CAs.
const MAX_BUNDLE_BYTES: usize = 256 << 10;

/// The usable certificates of a bundle in PEM. An oversized bundle has none.
pub fn ca_certificates(bundle: &str) -> impl Iterator<Item = CertificateDer<'static>> {
    let text = if bundle.len() > MAX_BUNDLE_BYTES { "" } else { bundle.trim_start_matches('\u{feff}') };
    CertificateDer::pem_slice_iter(text.as_bytes())
        .map_while(Result::ok)
        .filter(|it| RootCertStore::empty().add(it.clone()).is_ok())
}

/// Whether a certificate has one of these URIs, or a DNS name below one of the `hosts` that are wildcards.
#[must_use]
pub fn has_alternative_name(certificate: &CertificateDer<'_>, hosts: &[String], uris: &[String]) -> bool {
    let Ok((_, parsed)) = parse_x509_certificate(certificate) else { return false };
    let Ok(Some(names)) = parsed.subject_alternative_name() else { return false };
    names.value.general_names.iter().any(|name| match name {
        GeneralName::URI(uri) => uris.iter().any(|it| it == uri),
        GeneralName::DNSName(name) => {
            hosts.iter().filter_map(|it| it.strip_prefix('*')).any(|domain| name.ends_with(domain))
        }
        _ => false,
    })
}

/// The subject and the issuer as RFC 4514 writes them, such as `CN=a,O=b`.
#[must_use]
pub fn distinguished_names(certificate: &CertificateDer<'_>) -> Option<(String, String)> {
    let (_, parsed) = parse_x509_certificate(certificate).ok()?;
    Some((format_name(parsed.subject())?, format_name(parsed.issuer())?))
}

/// `=` is escaped too, so that no value looks like another attribute to a pattern.
fn format_name(name: &X509Name<'_>) -> Option<String> {
    let escape = |byte: u8| match char::from(byte) {
        special @ (',' | '+' | '"' | '\\' | '<' | '>' | ';' | '=') => format!("\\{special}"),
        plain @ ' '..='~' => plain.to_string(),
        _ => format!("\\{byte:02X}"),
    };
    let mut parts = Vec::new();
    for attribute in name.iter_attributes() {
        let kind = oid2abbrev(attribute.attr_type(), oid_registry())
            .map_or_else(|_| attribute.attr_type().to_string(), str::to_owned);
        parts.push(format!("{kind}={}", String::from_iter(attribute.as_str().ok()?.bytes().map(escape))));
    }
    parts.reverse();
    Some(parts.join(","))
}
