//! Valid and invalid configurations.

use super::*;
use crate::encryption::tests::{IDENTITY, aesgcm, configuration};

#[test]
fn first_encrypting_provider_of_any_entry_writes() {
    let one = aesgcm("one", 1);
    let two = aesgcm("two", 2);
    let writer = |entries: &[&[&str]]| {
        let providers = KeyProviders::parse(&configuration(entries)).expect("valid");
        providers.writer.map(|writer| writer.name().to_string())
    };
    assert_eq!(writer(&[&[IDENTITY, &one]]), None);
    assert_eq!(writer(&[&[IDENTITY], &[&two, &one], &[&two]]).as_deref(), Some("aesgcm key \"two\""));
    let short = STANDARD.encode([1; 16]);
    let medium = STANDARD.encode([1; 24]);
    let both = format!("aesgcm: {{keys: [{{name: b, secret: {short}}}, {{name: a, secret: {medium}}}]}}");
    assert_eq!(writer(&[&[&both]]).as_deref(), Some("aesgcm key \"b\""));
}

#[test]
fn errors_name_the_field_and_quote_no_secret() {
    let providers = [
        "aescbc: {keys: []}",
        "secretbox: {keys: []}",
        "identity: {}, aesgcm: {keys: []}",
        "aesgcm: {keys: []}",
        "aesgcm: {keys: [{name: a, secret: HUSH}]}",
        "aesgcm: {keys: [HUSH]}",
        "aesgcm: {keys: [{name: a, HUSH}]}",
        "kms: {name: a, endpoint: 'unix:///a', cachesize: 1}",
        "kms: {apiVersion: v2, name: a, endpoint: a.sock}",
        "kms: {apiVersion: v2, name: a, endpoint: 'unix:///a', timeout: 0s}",
    ];
    let files = providers.map(|provider| configuration(&[&[provider]])).into_iter().chain([
        configuration(&[]),
        configuration(&[&[]]),
        configuration(&[&[IDENTITY]]).replace(KIND, "Policy"),
        configuration(&[&[&aesgcm("a", 1), &aesgcm("a", 2)]]),
        configuration(&[&[&aesgcm("a", 1)], &[&aesgcm("b", 2)]]),
    ]);
    let errors: String =
        files.map(|file| KeyProviders::parse(&file).err().expect("invalid") + "\n").collect();
    assert!(!errors.contains("HUSH"), "{errors}");
    expect_test::expect![[r#"
        resources[0].providers[0]: aescbc is not supported: use aesgcm, which takes the same keys
        resources[0].providers[0]: secretbox is not supported: use aesgcm, which takes the same keys
        resources[0].providers[0]: set exactly one of `aesgcm`, `kms` and `identity: {}`
        resources[0].providers[0]: aesgcm.keys: at least one key is required
        resources[0].providers[0]: aesgcm.keys[0].secret: must be 16, 24 or 32 bytes in base64: try `openssl rand -base64 32`
        resources[0].providers[0].aesgcm.keys[0]: invalid type, expected a name and a secret at line 3
        resources[0].providers[0].aesgcm.keys[0]: unknown field, expected `name` or `secret` at line 3
        resources[0].providers[0]: kms.apiVersion: must be v2; v1 is not supported
        resources[0].providers[0]: kms.endpoint: must be like unix:///run/kms.sock
        resources[0].providers[0]: kms.timeout: must be a positive duration, such as 3s
        resources: at least one entry is required
        resources[0].providers: at least one provider is required
        kind: must be EncryptionConfiguration
        resources[0].providers[1]: aesgcm key "a" has two different definitions: rename the new one
        resources[1].providers[0]: one key encrypts all resources: put aesgcm key "a" first here too
    "#]].assert_eq(&errors);
}
