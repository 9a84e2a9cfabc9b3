//! The content of a ClusterTrustBundle: CA certificates in PEM, at least one and each only once.
//!
//! Errors never quote the content, which may be a key that was pasted by mistake.

use std::collections::BTreeMap;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_files::pem;
use xebec_model::cluster_trust_bundle::spec::TRUST_BUNDLE;

const BEGIN: &str = "-----BEGIN ";
const MAX_BUNDLE_BYTES: usize = 1 << 20;
const MAX_LABEL_BYTES: usize = 64;

/// The first violation in a new or changed bundle.
pub(super) fn check(new: &Object, old: Option<&Object>) -> Option<FieldError> {
    let field = TRUST_BUNDLE.to_string();
    let bundle = TRUST_BUNDLE.get(new);
    if old.is_some_and(|old| TRUST_BUNDLE.get(old) == bundle) {
        return None;
    }
    if bundle.len() > MAX_BUNDLE_BYTES {
        let message = format!("Too long: may not be more than {MAX_BUNDLE_BYTES} bytes");
        return Some(FieldError::new("FieldValueTooLong", field, message));
    }
    let detail = check_anchors(bundle).err()?;
    Some(FieldError::invalid(field, format!("Invalid value: \"<value omitted>\": {detail}")))
}

fn check_anchors(bundle: &str) -> Result<(), String> {
    let mut anchors = BTreeMap::new();
    // A block starts a line. Text between blocks is allowed.
    for (index, block) in format!("\n{bundle}").split(&format!("\n{BEGIN}")).skip(1).enumerate() {
        let anchor = parse_anchor(block).map_err(|defect| format!("entry {index} {defect}"))?;
        if let Some(first) = anchors.insert(anchor, index) {
            return Err(format!("duplicate trust anchor (indices [{first} {index}])"));
        }
    }
    if anchors.is_empty() { Err("at least one trust anchor must be provided".into()) } else { Ok(()) }
}

/// The DER of a block, which is given from its label on.
fn parse_anchor(block: &str) -> Result<Vec<u8>, String> {
    const DAMAGED: &str = "does not parse as X.509";
    let (label, body) =
        block.split_once("-----").filter(|(label, _)| label.len() <= MAX_LABEL_BYTES).ok_or(DAMAGED)?;
    if label != "CERTIFICATE" {
        return Err(format!("has bad block type: {label}"));
    }
    if body.lines().nth(1).is_some_and(|line| line.contains(':')) {
        return Err("has PEM block headers".into());
    }
    let blocks = pem::certificates(format!("{BEGIN}{block}\n").as_bytes()).unwrap_or_default();
    let der = blocks.first().ok_or(DAMAGED)?;
    let (_, certificate) = x509_parser::parse_x509_certificate(der).map_err(|_| DAMAGED)?;
    if certificate.is_ca() { Ok(der.to_vec()) } else { Err("does not have the CA bit set".into()) }
}

#[cfg(test)]
pub(crate) mod tests {
    use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair, PKCS_ED25519, date_time_ymd};

    use super::*;

    /// Like those of the conformance suite: Ed25519, the serial number 0, and Go's zero time.
    pub(crate) fn certificate(is_ca: bool) -> String {
        let mut params = CertificateParams::default();
        params.is_ca = if is_ca { IsCa::Ca(BasicConstraints::Unconstrained) } else { IsCa::NoCa };
        params.serial_number = Some(0_u64.into());
        [params.not_before, params.not_after] = [date_time_ymd(1, 1, 1); 2];
        params.self_signed(&KeyPair::generate_for(&PKCS_ED25519).expect("a key")).expect("signed").pem()
    }

    fn bundle(text: &str) -> Object {
        let mut object = Object::default();
        TRUST_BUNDLE.set(&mut object, text);
        object
    }

    #[test]
    fn a_changed_bundle_must_have_distinct_ca_certificates() {
        let [first, second, leaf] = [true, true, false].map(certificate);
        let valid = bundle(&format!("Issuer: a\n{first}Issuer: b\n{}", second.replace('\n', "\r\n").trim()));
        assert_eq!(check(&valid, None), None);
        for (text, expected) in [
            ("text".to_owned(), "at least one trust anchor must be provided"),
            (format!("{first}{leaf}"), "entry 1 does not have the CA bit set"),
            (format!("{first}{second}{first}"), "duplicate trust anchor (indices [0 2])"),
            (first.replace("CERTIFICATE", "PRIVATE KEY"), "entry 0 has bad block type: PRIVATE KEY"),
            (first.replacen('\n', "\nA: b\n\n", 1), "entry 0 has PEM block headers"),
            (format!("{BEGIN}CERTIFICATE-----\nMAA=\n-----END CERTIFICATE-----"), "does not parse as X.509"),
            (" ".repeat(MAX_BUNDLE_BYTES + 1), "may not be more than 1048576 bytes"),
        ] {
            let invalid = bundle(&text);
            let message = check(&invalid, Some(&valid)).expect(expected).message;
            assert!(message.ends_with(expected), "{message}");
            assert_eq!(check(&invalid, Some(&invalid)), None);
        }
    }
}
