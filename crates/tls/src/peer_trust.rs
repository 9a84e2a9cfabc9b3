//! What users demand of a peer's certificate: an issuer from their bundle, and perhaps a URI.

use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use x509_parser::extensions::GeneralName;
use x509_parser::parse_x509_certificate;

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
