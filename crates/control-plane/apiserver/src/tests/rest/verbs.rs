//! REST verbs where they differ between kinds, or from gRPC.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{METADATA, RestFixture, TABLE, TestRequest};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const PODS: &str = "/api/v1/namespaces/default/pods";

fn pod(name: &str) -> Value {
    json!({"metadata": {"name": name}, "spec": {"containers": [{"name": "a", "image": "b"}]}})
}

#[tokio::test]
async fn tables_match_kubectl_output() {
    let rest = RestFixture::new().await;
    rest.send("POST", PODS, &pod("web")).await;
    let table = rest.call(TestRequest::new("GET", PODS).header("accept", TABLE)).await.json();
    let columns: Vec<String> = table["columnDefinitions"]
        .as_array()
        .expect("columns")
        .iter()
        .map(|column| format!("{}/{}", column["name"].as_str().unwrap_or_default(), column["priority"]))
        .collect();
    assert_eq!(
        columns.join(" "),
        "Name/0 Ready/0 Status/0 Restarts/0 Age/0 IP/1 Node/1 Nominated Node/1 Readiness Gates/1"
    );
    let cells = json!(["web", "0/1", "Pending", "0", "0s", "<none>", "<none>", "<none>", "<none>"]);
    assert_eq!(table["rows"][0]["cells"], cells);
}

#[tokio::test(start_paused = true)]
async fn expired_pages_return_a_new_continue_token() {
    let rest = RestFixture::new().await;
    for name in ["a", "b", "c"] {
        rest.send("POST", MAPS, &json!({"metadata": {"name": name}})).await;
    }
    let first = rest.get(&format!("{MAPS}?limit=2")).await.json();
    let token = first["metadata"]["continue"].as_str().expect("a token").to_owned();
    assert_eq!(first["metadata"]["remainingItemCount"], 1);
    rest.send("POST", MAPS, &json!({"metadata": {"name": "bb"}})).await;
    let second = rest.get(&format!("{MAPS}?limit=2&continue={token}")).await.json();
    let names: Vec<&Value> =
        second["items"].as_array().expect("items").iter().map(|item| &item["metadata"]["name"]).collect();
    assert_eq!(names, ["c"], "all pages show one revision");
    assert_eq!(second["metadata"]["resourceVersion"], first["metadata"]["resourceVersion"]);
    assert_eq!(second["metadata"].get("continue"), None);
    let rejected = rest.get(&format!("{MAPS}?continue=rubbish")).await;
    assert_eq!(rejected.failure(), "400 BadRequest: continue: invalid token");

    let exact = first["metadata"]["resourceVersion"].as_str().expect("a version");
    let exact = rest.get(&format!("{MAPS}?resourceVersion={exact}&resourceVersionMatch=Exact")).await.json();
    assert_eq!(exact["items"].as_array().map(Vec::len), Some(3), "as it was");
    let future = rest.get(&format!("{MAPS}?resourceVersion=99999999")).await;
    assert_eq!((future.code, future.header("retry-after")), (504, "1"));
    let cause = &future.json()["details"]["causes"][0]["reason"];
    assert_eq!(cause, "ResourceVersionTooLarge", "informers look for it");
}

#[tokio::test]
async fn delete_returns_the_object_or_a_status() {
    let rest = RestFixture::new().await;
    let map = rest.send("POST", MAPS, &json!({"metadata": {"name": "a"}})).await.json();
    let invalid = json!({"preconditions": {"uid": "another"}});
    assert_eq!(rest.send("DELETE", &format!("{MAPS}/a"), &invalid).await.code, 409);
    let dry_run_result = rest.call(TestRequest::new("DELETE", &format!("{MAPS}/a?dryRun=All"))).await;
    assert_eq!((dry_run_result.code, rest.get(&format!("{MAPS}/a")).await.code), (200, 200));
    let gone = rest.send("DELETE", &format!("{MAPS}/a"), &json!({"propagationPolicy": "Background"})).await;
    let details = json!({"name": "a", "kind": "configmaps", "uid": map["metadata"]["uid"]});
    assert_eq!(
        gone.json(),
        json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details})
    );

    let deployments = "/apis/apps/v1/namespaces/default/deployments";
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": pod("x")["spec"]});
    let web = json!({"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": {"a": "b"}}, "template": template}});
    rest.send("POST", deployments, &web).await;
    let foreground =
        rest.call(TestRequest::new("DELETE", &format!("{deployments}/web?propagationPolicy=Foreground")));
    let foreground = foreground.await.json();
    assert_eq!(
        foreground["metadata"]["finalizers"],
        json!(["foregroundDeletion"]),
        "it waits for its dependents"
    );

    rest.send("POST", PODS, &pod("web")).await;
    let gone = rest.send("DELETE", &format!("{PODS}/web"), &json!({"gracePeriodSeconds": 0})).await;
    assert_eq!((gone.code, &gone.json()["kind"]), (200, &json!("Pod")));
}

#[tokio::test]
async fn field_validation_follows_the_query() {
    let rest = RestFixture::new().await;
    let invalid = |name: &str| {
        let mut pod = pod(name);
        pod["spec"]["containers"][0]["imag"] = "c".into();
        pod
    };
    let strict = rest.send("POST", &format!("{PODS}?fieldValidation=Strict"), &invalid("a")).await;
    expect![[
        r#"400 BadRequest: Pod in version "v1" cannot be handled as a Pod: strict decoding error: unknown field "spec.containers[0].imag""#
    ]]
    .assert_eq(&strict.failure());
    for (query, warning) in [
        ("", r#"299 - "unknown field \"spec.containers[0].imag\"""#),
        ("&fieldValidation=Warn", r#"299 - "unknown field \"spec.containers[0].imag\"""#),
        ("&fieldValidation=Ignore", ""),
    ] {
        let created = rest.send("POST", &format!("{PODS}?dryRun=All{query}"), &invalid("a")).await;
        assert_eq!((created.code, created.header("warning")), (201, warning), "{query}");
        assert_eq!(created.json()["spec"]["containers"][0].get("imag"), None, "{query}: it is dropped");
    }
    assert_eq!(rest.get(&format!("{PODS}/a")).await.code, 404, "and nothing was written");
}

#[tokio::test]
async fn duplicate_fields_are_reported_and_the_last_one_is_used() {
    let rest = RestFixture::new().await;
    let text = r#"{"metadata": {"name": "a"}, "data": {"a": "1", "a": "2"}, "data": {"b": "1", "b": "2"}}"#;
    let post = async |query: &str| {
        rest.call(TestRequest::new("POST", &format!("{MAPS}?{query}")).body("application/json", text)).await
    };
    expect![[
        r#"400 BadRequest: ConfigMap in version "v1" cannot be handled as a ConfigMap: strict decoding error: duplicate field "data.a", duplicate field "data", duplicate field "data.b""#
    ]]
    .assert_eq(&post("fieldValidation=Strict").await.failure());
    let ignored = post("fieldValidation=Ignore&dryRun=All").await;
    assert_eq!((ignored.code, ignored.header("warning")), (201, ""));
    let warned = post("").await;
    assert_eq!((warned.code, &warned.json()["data"]), (201, &json!({"b": "2"})));
    let warnings: Vec<_> = warned.headers.get_all("warning").iter().collect();
    assert_eq!(
        warnings,
        [
            r#"299 - "duplicate field \"data.a\"""#,
            r#"299 - "duplicate field \"data\"""#,
            r#"299 - "duplicate field \"data.b\"""#
        ]
    );
    let yaml = TestRequest::new("PUT", &format!("{MAPS}/a?fieldValidation=Strict"))
        .body("application/yaml", "data: {a: b}\ndata: {c: d}\n");
    let refused = rest.call(yaml).await.failure();
    assert!(refused.ends_with(r#"strict decoding error: duplicate field "data""#), "{refused}");
}

#[tokio::test]
async fn field_validation_of_patches_follows_the_query() {
    let rest = RestFixture::new().await;
    rest.send("POST", MAPS, &json!({"metadata": {"name": "a"}, "data": {"a": "1"}})).await;
    let patch = async |query: &str, text: &'static str| {
        let request = TestRequest::new("PATCH", &format!("{MAPS}/a?{query}"))
            .body("application/merge-patch+json", text);
        rest.call(request).await
    };
    let unknown = r#"{"dta": {"a": "2"}}"#;
    let twice = r#"{"data": {"a": "2", "a": "3"}}"#;
    expect![[
        r#"422 Invalid: ConfigMap "" is invalid: patch: Invalid value: strict decoding error: unknown field "dta""#
    ]]
    .assert_eq(&patch("fieldValidation=Strict", unknown).await.failure());
    expect![[
        r#"422 Invalid: ConfigMap "" is invalid: patch: Invalid value: strict decoding error: duplicate field "data.a""#
    ]]
    .assert_eq(&patch("fieldValidation=Strict", twice).await.failure());
    let warned = patch("", unknown).await;
    assert_eq!((warned.code, warned.header("warning")), (200, r#"299 - "unknown field \"dta\"""#));
    let ignored = patch("fieldValidation=Ignore", twice).await;
    assert_eq!((ignored.header("warning"), &ignored.json()["data"]), ("", &json!({"a": "3"})));
}

#[tokio::test]
async fn type_errors_name_the_field_path() {
    let rest = RestFixture::new().await;
    let invalid = json!({"metadata": {"name": "a"}, "data": {"a": 1}});
    for query in ["fieldValidation=Strict", "fieldValidation=Ignore", ""] {
        expect![[
            r#"400 BadRequest: ConfigMap in version "v1" cannot be handled as a ConfigMap: data[a]: invalid type: integer `1`, expected a string"#
        ]]
        .assert_eq(&rest.send("POST", &format!("{MAPS}?{query}"), &invalid).await.failure());
    }
    rest.send("POST", MAPS, &json!({"metadata": {"name": "a"}})).await;
    let patch = TestRequest::new("PATCH", &format!("{MAPS}/a"))
        .body("application/merge-patch+json", r#"{"data": {"a": 1}}"#);
    expect![[
        r#"422 Invalid: ConfigMap "a" is invalid: data[a]: invalid type: integer `1`, expected a string"#
    ]]
    .assert_eq(&rest.call(patch).await.failure());
}

#[tokio::test]
async fn field_manager_defaults_to_the_user_agent() {
    let rest = RestFixture::new().await;
    let manager = async |request: TestRequest| {
        let fields = &rest.call(request).await.json()["metadata"]["managedFields"];
        fields.as_array().and_then(|list| list.last()?["manager"].as_str().map(str::to_owned))
    };
    let map = |name: &str| json!({"metadata": {"name": name}, "data": {"a": "b"}});
    let named = TestRequest::new("POST", &format!("{MAPS}?fieldManager=helm")).json(&map("a"));
    assert_eq!(manager(named.header("user-agent", "Go-http-client/2.0")).await.as_deref(), Some("helm"));
    let program =
        TestRequest::new("POST", MAPS).json(&map("b")).header("user-agent", "kubectl/v1.32.4 (linux/amd64)");
    assert_eq!(manager(program).await.as_deref(), Some("kubectl"));
}

#[tokio::test]
async fn subresources_that_are_created() {
    let rest = RestFixture::new().await;
    rest.send("POST", PODS, &pod("web")).await;
    rest.send("POST", "/api/v1/nodes", &json!({"metadata": {"name": "n1"}})).await;
    let binding = json!({"apiVersion": "v1", "kind": "Binding", "metadata": {"name": "web"}, "target": {"kind": "Node", "name": "n1"}});
    let bound = rest.send("POST", &format!("{PODS}/web/binding"), &binding).await;
    assert_eq!((bound.code, &bound.json()["status"]), (201, &json!("Success")));
    assert_eq!(rest.get(&format!("{PODS}/web")).await.json()["spec"]["nodeName"], "n1");
    let eviction = json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web"}});
    assert_eq!(rest.send("POST", &format!("{PODS}/web/eviction"), &eviction).await.code, 201);
    assert!(rest.get(&format!("{PODS}/web")).await.json()["metadata"]["deletionTimestamp"].is_string());

    let namespace = rest.send("POST", "/api/v1/namespaces", &json!({"metadata": {"name": "a"}})).await.json();
    assert_eq!(namespace["spec"]["finalizers"], json!(["kubernetes"]));
    rest.call(TestRequest::new("DELETE", "/api/v1/namespaces/a")).await;
    let mut done = rest.get("/api/v1/namespaces/a").await.json();
    done["spec"]["finalizers"] = json!([]);
    let finalized = rest.send("PUT", "/api/v1/namespaces/a/finalize", &done).await;
    assert_eq!((finalized.code, rest.get("/api/v1/namespaces/a").await.code), (200, 404));
}

/// Signers rely on the recorded user.
#[tokio::test]
async fn certificate_requests_record_the_user() {
    let rest = RestFixture::new().await;
    let path = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
    let pem = crate::tests::signing_requests::encoded_request("dev");
    let requested = json!({"request": pem, "usages": ["client auth"], "signerName": "example.com/s"});
    let mut claimed = requested.clone();
    claimed["username"] = "system:node:n1".into();
    claimed["groups"] = json!(["system:nodes"]);
    claimed["uid"] = "7".into();
    let request = json!({"metadata": {"name": "a"}, "spec": claimed});
    let created =
        rest.call(TestRequest::new("POST", path).by("jane", "system:masters").json(&request)).await.json();
    let mut expected = requested;
    expected["username"] = "jane".into();
    expected["groups"] = json!(["system:masters", "system:authenticated"]);
    assert_eq!(created["spec"], expected);
    let patch = r#"{"metadata": {"labels": {"a": "b"}}, "spec": {"username": "eve", "request": "AAAA"}}"#;
    let patch = TestRequest::new("PATCH", &format!("{path}/a")).body("application/merge-patch+json", patch);
    let patched = rest.call(patch).await.json();
    assert_eq!((&patched["spec"], &patched["metadata"]["labels"]["a"]), (&expected, &json!("b")));
}

#[tokio::test]
async fn namespaces_enforce_pod_security_levels() {
    let rest = RestFixture::new().await;
    let labels = json!({"pod-security.kubernetes.io/enforce": "baseline", "pod-security.kubernetes.io/warn": "restricted"});
    let patch = json!({"metadata": {"labels": labels}}).to_string();
    let patch =
        TestRequest::new("PATCH", "/api/v1/namespaces/default").body("application/merge-patch+json", patch);
    assert_eq!(rest.call(patch).await.code, 200);
    let mut invalid = pod("a");
    invalid["spec"]["hostNetwork"] = true.into();
    invalid["spec"]["containers"][0]["securityContext"] = json!({"privileged": true});
    expect![[
        r#"403 Forbidden: pods "a" is forbidden: violates PodSecurity "baseline:latest": host namespaces (hostNetwork=true), privileged (container "a" must not set securityContext.privileged=true)"#
    ]]
    .assert_eq(&rest.send("POST", PODS, &invalid).await.failure());
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": invalid["spec"]});
    let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    let deployments = "/apis/apps/v1/namespaces/default/deployments";
    let created = rest.send("POST", deployments, &json!({"metadata": {"name": "web"}, "spec": spec})).await;
    let warning = created.header("warning");
    assert_eq!(created.code, 201, "workloads only get a warning");
    assert!(
        warning.starts_with(r#"299 - "would violate PodSecurity \"restricted:latest\": host namespaces"#),
        "{warning}"
    );
    let fine = rest.send("POST", PODS, &pod("b")).await;
    assert_eq!(fine.code, 201);
    assert!(fine.header("warning").contains("runAsNonRoot != true"), "{}", fine.header("warning"));
    let label = TestRequest::new("PATCH", &format!("{PODS}/b"))
        .body("application/merge-patch+json", r#"{"metadata": {"labels": {"a": "b"}}}"#);
    let label = rest.call(label).await;
    assert_eq!((label.code, label.header("warning")), (200, ""), "the pod spec did not change");
}

#[tokio::test]
async fn unsupported_methods_and_media_types() {
    let rest = RestFixture::new().await;
    let output = |response: &super::TestResponse| response.failure();
    for (method, path, expected) in [
        ("PUT", MAPS, "405 MethodNotAllowed: PUT is not supported on a collection of configmaps"),
        (
            "POST",
            "/api/v1/namespaces/default",
            "405 MethodNotAllowed: POST is not supported on an object of namespaces",
        ),
        ("OPTIONS", MAPS, "405 MethodNotAllowed: OPTIONS is not supported on a collection of configmaps"),
        ("POST", "/version", "405 MethodNotAllowed: POST is not supported on /version"),
        ("GET", "/apis/nowhere/v1/things", "404 NotFound: the server could not find the requested resource"),
        ("GET", "/nothing", "404 NotFound: the server could not find the requested resource"),
        (
            "GET",
            "/api/v1/namespaces/default/pods/a/nothing",
            "404 NotFound: the server could not find the requested resource",
        ),
    ] {
        assert_eq!(output(&rest.call(TestRequest::new(method, path)).await), expected, "{method} {path}");
    }
    let accept = TestRequest::new("GET", MAPS).header("accept", "text/html");
    assert_eq!(
        rest.call(accept).await.failure(),
        "406 NotAcceptable: only the following media types are accepted: application/json, application/yaml"
    );
    let head = rest.call(TestRequest::new("HEAD", MAPS)).await;
    assert_eq!((head.code, head.body.len()), (200, 0));
    let metadata = rest.call(TestRequest::new("GET", "/api/v1/namespaces").header("accept", METADATA)).await;
    assert_eq!(metadata.json()["items"][0]["apiVersion"], "meta.k8s.io/v1");
}

#[tokio::test]
async fn only_two_kinds_orphan_their_pods_by_default() {
    let rest = RestFixture::new().await;
    for (path, restart, selector, by_default) in [
        ("/api/v1/namespaces/default/replicationcontrollers", "Always", Value::Null, json!(["orphan"])),
        ("/apis/batch/v1/namespaces/default/jobs", "Never", Value::Null, json!(["orphan"])),
        (
            "/apis/apps/v1/namespaces/default/replicasets",
            "Always",
            json!({"matchLabels": {"a": "b"}}),
            Value::Null,
        ),
    ] {
        let mut template = pod("a");
        template["metadata"] = json!({"labels": {"a": "b"}});
        template["spec"]["restartPolicy"] = restart.into();
        let owner = json!({"metadata": {"name": "a"}, "spec": {"selector": selector, "template": template}});
        for (options, expected) in
            [(json!({"propagationPolicy": "Background"}), Value::Null), (json!({}), by_default)]
        {
            assert_eq!(rest.send("POST", path, &owner).await.json()["metadata"]["name"], "a");
            rest.send("DELETE", &format!("{path}/a"), &options).await;
            assert_eq!(
                rest.get(&format!("{path}/a")).await.json()["metadata"]["finalizers"],
                expected,
                "{path}"
            );
        }
    }
}

#[tokio::test]
async fn host_and_service_names_follow_kubernetes() {
    let rest = RestFixture::new().await;
    let mut pod = pod("a");
    pod["spec"]["hostnameOverride"] = "a".repeat(65).into();
    pod["spec"]["hostNetwork"] = true.into();
    expect![[r#""Pod \"a\" is invalid: spec.hostnameOverride: Forbidden: may not be specified when hostNetwork is true; spec.hostnameOverride: Too long: may not be more than 64 bytes""#]].assert_eq(&rest.send("POST", PODS, &pod).await.json()["message"].to_string());
    let service = json!({"metadata": {"name": "1st"}, "spec": {"ports": [{"port": 80}]}});
    assert_eq!(
        rest.send("POST", "/api/v1/namespaces/default/services", &service).await.json()["kind"],
        "Service"
    );
}
