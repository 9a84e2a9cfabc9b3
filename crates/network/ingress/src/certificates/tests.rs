//! Tests of certificate selection, and that a broken Secret does not affect other hosts.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_ingress_routes::{IngressSources, build_ingress_table};
use xebec_json::{Value, json};

use super::*;

fn secret(name: &str, version: &str, certificate: &str, key: &str) -> Arc<Object> {
    let encode = |text: &str| STANDARD.encode(text);
    let value = json!({"metadata": {"namespace": "default", "name": name, "resourceVersion": version},
        "data": {"tls.crt": encode(certificate), "tls.key": encode(key)}});
    object(&value)
}

fn object(value: &Value) -> Arc<Object> {
    Arc::new(Object::from_json(value.to_string().as_bytes()).expect("a map"))
}

fn generate_key_pair() -> (String, String) {
    let generated =
        rcgen::generate_simple_self_signed(vec!["a.com".to_owned()]).expect("a certificate is generated");
    (generated.cert.pem(), generated.signing_key.serialize_pem())
}

/// A table with the Secret `good` for `a.com` and `*.a.com`, and `bad` for `b.com`.
fn table() -> IngressTable {
    let ingress = object(
        &json!({"metadata": {"namespace": "default", "name": "i"}, "spec": {"ingressClassName": "xebec",
        "tls": [{"hosts": ["a.com", "*.a.com"], "secretName": "good"}, {"hosts": ["b.com"], "secretName": "bad"}]}}),
    );
    let secrets = ["bad", "good"].map(|name| ("default".to_owned(), name.to_owned()));
    build_ingress_table(&IngressSources {
        ingresses: &[ingress],
        classes: &[],
        services: &Default::default(),
        secrets: &secrets,
        owners: &Default::default(),
    })
}

#[test]
fn unknown_names_get_the_default_certificate() {
    let certificates = Certificates::new().expect("a certificate is generated");
    let mut cache = CertificateCache::default();
    let (certificate, key) = generate_key_pair();
    let (_, other) = generate_key_pair();
    let good = secret("good", "1", &certificate, &key);
    let bad = secret("bad", "1", &certificate, &other);
    certificates.update(&table(), &mut cache, |name| {
        Some(if name.1 == "good" { Arc::clone(&good) } else { Arc::clone(&bad) })
    });
    let is_default = |name| Arc::ptr_eq(&certificates.find(&table(), name), &certificates.default);
    assert_eq!(
        ["a.com", "X.A.com", "b.com", "c.com", "x.y.a.com"].map(is_default),
        [false, false, true, true, true]
    );
    assert!(is_default(""));
}

#[test]
fn only_changed_secrets_are_parsed_again() {
    let certificates = Certificates::new().expect("a certificate is generated");
    let mut cache = CertificateCache::default();
    let update = |cache: &mut CertificateCache, version: &str, (certificate, key): &(String, String)| {
        let good = secret("good", version, certificate, key);
        certificates.update(&table(), cache, |name| (name.1 == "good").then(|| Arc::clone(&good)));
        certificates.find(&table(), "a.com")
    };
    let first = generate_key_pair();
    let second = generate_key_pair();
    let before = update(&mut cache, "1", &first);
    assert!(Arc::ptr_eq(&before, &update(&mut cache, "1", &first)));
    let after = update(&mut cache, "2", &second);
    assert_ne!(before.cert, after.cert);
    certificates.update(&IngressTable::default(), &mut cache, |_| None);
    assert!(Arc::ptr_eq(&certificates.find(&table(), "a.com"), &certificates.default) && cache.0.is_empty());
}

#[test]
fn only_a_bounded_part_of_a_secret_is_cached() {
    let (certificate, key) = generate_key_pair();
    let mut stuffed = Object::clone(&secret("s", "1", &certificate, &key));
    stuffed.set(&["data", "other"], "QUFB".repeat(100_000));
    stuffed.set(&["metadata", "annotations", "note"], "x".repeat(260_000));
    let trimmed = trim_secret(stuffed);
    assert_eq!(trimmed, *secret("s", "1", &certificate, &key));
    let trimmed = trim_secret(Object::clone(&secret("s", "1", &certificate.repeat(1500), &key)));
    assert!(trimmed.to_json().len() < 2 * MAX_SECRET_FIELD_BYTES);
    assert_eq!(key_pair_of_secret(&trimmed).err(), Some(KeyPairError::TooLarge("tls.crt")));
}
