//! Tests of certificate selection, and that a broken Secret does not affect other hosts.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use xebec_dataplane::ingress::{IngressSources, build_ingress_table};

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
        services: &[],
        slices: &[],
        secrets: &secrets,
    })
}

#[test]
fn unknown_names_get_the_default_certificate() {
    let (certificates, mut cache) =
        (Certificates::new().expect("a certificate is generated"), CertificateCache::default());
    let ((certificate, key), (_, other)) = (generate_key_pair(), generate_key_pair());
    let good = secret("good", "1", &certificate, &key);
    let bad = secret("bad", "1", &certificate, &other);
    certificates.update(&table(), &mut cache, |name| {
        Some(if name.1 == "good" { Arc::clone(&good) } else { Arc::clone(&bad) })
    });
    let is_default = |name| Arc::ptr_eq(&certificates.find(name), &certificates.default);
    assert_eq!(
        ["a.com", "X.A.com", "b.com", "c.com", "x.y.a.com"].map(|name| is_default(Some(name))),
        [false, false, true, true, true]
    );
    assert!(is_default(None));
}

#[test]
fn only_changed_secrets_are_parsed_again() {
    let (certificates, mut cache) =
        (Certificates::new().expect("a certificate is generated"), CertificateCache::default());
    let update = |cache: &mut CertificateCache, version: &str, (certificate, key): &(String, String)| {
        let good = secret("good", version, certificate, key);
        certificates.update(&table(), cache, |name| (name.1 == "good").then(|| Arc::clone(&good)));
        certificates.find(Some("a.com"))
    };
    let (first, second) = (generate_key_pair(), generate_key_pair());
    let before = update(&mut cache, "1", &first);
    assert!(Arc::ptr_eq(&before, &update(&mut cache, "1", &first)));
    let after = update(&mut cache, "2", &second);
    assert_ne!(before.cert, after.cert);
    certificates.update(&IngressTable::default(), &mut cache, |_| None);
    assert!(Arc::ptr_eq(&certificates.find(Some("a.com")), &certificates.default) && cache.0.is_empty());
}

#[test]
fn invalid_certificates_name_the_field() {
    let (certificate, key) = generate_key_pair();
    let reason = |certificate: &str, key: &str| {
        parse_certificate(&secret("s", "1", certificate, key)).expect_err("refused").to_string()
    };
    assert_eq!(reason("", &key), "tls.crt is missing or empty");
    assert_eq!(reason("text", &key), "tls.crt has no PEM block \"CERTIFICATE\"");
    assert_eq!(reason(&certificate, "text"), "tls.key has no PEM block \"PRIVATE KEY\"");
    assert!(
        reason(&certificate, &generate_key_pair().1).starts_with("tls.key: "),
        "another certificate's key"
    );
}
