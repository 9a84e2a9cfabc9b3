//! A shell script as the provider.

use std::fs;
use std::path::Path;

use xebec_json::Value;

use super::*;

fn configure(dir: &Path, script: &str, changes: Value) -> CredentialProviderPaths {
    let mut provider = json!({"name": "sh", "apiVersion": "v", "matchImages": ["*.test"], "args": ["-c", script],
        "defaultCacheDuration": "1h0m0s", "env": [{"name": "DIR", "value": dir}]});
    provider.as_object_mut().expect("a map").extend(changes.as_object().cloned().expect("a map"));
    fs::write(dir.join("config"), json!({"providers": [provider]}).to_string()).expect("written");
    CredentialProviderPaths { config: dir.join("config"), bin_dir: "/bin".into() }
}

#[tokio::test]
async fn an_answer_counts_for_its_scope_and_its_time() {
    for (scope, duration, calls) in
        [("Global", None, 1), ("Registry", None, 2), ("Image", None, 3), ("Global", Some("0s"), 4)]
    {
        let dir = tempfile::tempdir().expect("a folder");
        let answer = json!({"apiVersion": "v", "cacheKeyType": scope, "cacheDuration": duration,
            "auth": {"*.test": {"username": "u", "password": "p"}}});
        let providers = CredentialProviders::new(Some(configure(
            dir.path(),
            &format!("cat >>$DIR/calls; echo '{answer}'"),
            json!({}),
        )));
        for image in ["a.test/x:1", "a.test/x:2", "a.test/y", "b.test/x", "other"] {
            let found =
                providers.lookup(&image.parse().expect("a name"), |warning| panic!("{warning}")).await;
            let expected = Credentials::Basic { username: "u".into(), password: "p".into() };
            assert_eq!(found, Vec::from_iter((image != "other").then_some(expected)));
        }
        let requests = fs::read_to_string(dir.path().join("calls")).expect("it was called");
        assert_eq!(
            (requests.lines().count(), requests.contains(r#""image":"a.test/x""#)),
            (calls, true),
            "{requests}"
        );
    }
}

#[tokio::test]
async fn a_failure_quotes_no_output() {
    for (script, cause) in [
        ("echo secret >&2; exit 3", "it has ended with exit status: 3: the node's log has its message"),
        ("echo secret", "its answer is no CredentialProviderResponse of the configured apiVersion"),
    ] {
        let dir = tempfile::tempdir().expect("a folder");
        let warnings = std::cell::RefCell::new(Vec::new());
        let providers = CredentialProviders::new(Some(configure(dir.path(), script, json!({}))));
        let found =
            providers.lookup(&"a.test/x".parse().expect("a name"), |it| warnings.borrow_mut().push(it)).await;
        assert_eq!((found, warnings.take()), (vec![], vec![format!("credential provider sh: {cause}")]));
    }
}

#[test]
fn a_mistake_names_its_field() {
    let dir = tempfile::tempdir().expect("a folder");
    for field in ["name", "defaultCacheDuration", "tokenAttributes", "matchImage"] {
        let error = configure(dir.path(), "", json!({field: "../bin/sh"})).check().expect_err(field);
        assert!(error.to_string().contains(field), "{error}");
    }
}
