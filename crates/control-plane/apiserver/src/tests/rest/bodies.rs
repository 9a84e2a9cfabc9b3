//! Request bodies in every format, and bodies that are refused.

use xebec_json::{Value, json};

use super::{RestFixture, TestRequest};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";

#[tokio::test]
async fn json_yaml_and_bodies_without_a_type_are_read() {
    let rest = RestFixture::new().await;
    let map = |name: &str| json!({"metadata": {"name": name}, "data": {"a": "1"}}).to_string();
    for (name, content_type) in [
        ("a", "application/json"),
        ("b", ""),
        ("c", "application/json; charset=utf-8"),
        ("d", "application/yaml"),
    ] {
        let created = rest.call(TestRequest::new("POST", MAPS).body(content_type, map(name))).await;
        assert_eq!((created.code, &created.json()["data"]["a"]), (201, &json!("1")), "{content_type}");
    }
    let yaml = "metadata:\n  name: e\ndata:\n  text: |\n    two\n    lines\n";
    let created = rest.call(TestRequest::new("POST", MAPS).body("application/yaml", yaml)).await;
    assert_eq!(created.json()["data"]["text"], "two\nlines\n");
    let actual =
        rest.call(TestRequest::new("GET", &format!("{MAPS}/e")).header("accept", "application/yaml")).await;
    assert_eq!(actual.header("content-type"), "application/yaml");
    assert!(actual.text().contains("data:\n  text: |\n    two\n    lines\n"), "{}", actual.text());
}

#[tokio::test]
async fn undecodable_bodies_have_specific_errors() {
    let rest = RestFixture::new().await;
    let large = "x".repeat(3 * 1024 * 1024 + 1);
    let deep = "[".repeat(10_000);
    for (content_type, body, expected) in [
        ("application/json", "{", "400 BadRequest: the request body is not valid JSON: EOF"),
        ("application/json", "[1]", "400 BadRequest: the request body is not an object"),
        ("application/json", "", "400 BadRequest: the request has no body: send the object"),
        (
            "application/json",
            deep.as_str(),
            "400 BadRequest: the request body is not valid JSON: recursion limit",
        ),
        ("application/yaml", "a: b: c", "400 BadRequest: the request body is not valid YAML: "),
        (
            "text/html",
            "<p>",
            "415 UnsupportedMediaType: the body of the request was in an unknown format (text/html)",
        ),
        (
            "application/vnd.kubernetes.protobuf",
            "k8s",
            "400 BadRequest: the request body is not valid protobuf: does not begin with k8s\\0",
        ),
        (
            "application/json",
            large.as_str(),
            "413 RequestEntityTooLarge: Request entity too large: limit is 3145728",
        ),
    ] {
        let output =
            rest.call(TestRequest::new("POST", MAPS).body(content_type, body.to_owned())).await.failure();
        assert!(output.starts_with(expected), "{output}");
    }
    for (content_type, expected) in [
        ("application/apply-patch+cbor", "415 UnsupportedMediaType: the body of the request"),
        ("application/json", "415 UnsupportedMediaType: the body of the request was in an unknown format"),
    ] {
        let patch = TestRequest::new("PATCH", &format!("{MAPS}/a")).body(content_type, "{}");
        let output = rest.call(patch).await.failure();
        assert!(output.starts_with(expected), "{output}");
    }
}

/// A document below two megabytes whose aliases expand to much more.
fn bomb() -> String {
    let text = "x".repeat(1 << 20);
    let aliases = "*a, ".repeat(100_000);
    format!("metadata: {{name: bomb}}\na: &a {text}\ndata: [{aliases}]\n")
}

#[tokio::test]
async fn decompression_bombs_are_rejected() {
    let rest = RestFixture::new().await;
    let output = rest.call(TestRequest::new("POST", MAPS).body("application/yaml", bomb())).await.failure();
    assert_eq!(
        output,
        "413 RequestEntityTooLarge: Request entity too large: the YAML expands too far: use fewer aliases, or split the object"
    );
    let yaml = "metadata: {name: small}\nx: &x one\ndata: {a: one, b: one}\n".replace("b: one", "b: *x");
    let created = rest.call(TestRequest::new("POST", MAPS).body("application/yaml", yaml)).await;
    assert_eq!((created.code, &created.json()["data"]["b"]), (201, &json!("one")), "an alias is fine");
}

/// A body is not read before its sender is authorized.
#[tokio::test]
async fn unauthorized_writes_are_refused_before_their_body_is_read() {
    let rest = RestFixture::new().await;
    let one = format!("{MAPS}/a");
    let patch = "application/json-patch+json";
    for (method, path, content_type) in [
        ("POST", MAPS, "application/yaml"),
        ("PUT", &one, "application/yaml"),
        ("PATCH", &one, patch),
        ("DELETE", &one, "application/yaml"),
        ("DELETE", MAPS, "application/yaml"),
    ] {
        let request = TestRequest::new(method, path).by("eve", "people").body(content_type, bomb());
        let output = rest.call(request).await.failure();
        assert!(output.starts_with("403 Forbidden: configmaps"), "{method} {path}: {output}");
    }
}

/// A ControllerRevision with arbitrary data of this depth.
fn nested(name: &str, levels: usize) -> Value {
    let data = (2..levels).fold(json!({"end": 1}), |inner, _| json!({"a": inner}));
    json!({"metadata": {"name": name}, "revision": 1, "data": data})
}

#[tokio::test]
async fn stored_objects_can_be_read_and_deleted() {
    const REVISIONS: &str = "/apis/apps/v1/namespaces/default/controllerrevisions";
    let rest = RestFixture::new().await;
    let created = rest.send("POST", REVISIONS, &nested("deep", 100)).await;
    assert_eq!(created.code, 201, "{}", created.text());
    let path = format!("{REVISIONS}/deep");
    assert_eq!(rest.get(&path).await.json()["data"], nested("deep", 100)["data"]);
    assert_eq!(rest.get(REVISIONS).await.json()["items"].as_array().map(Vec::len), Some(1));

    let deeper = nested("deep", 101);
    let merge = "application/merge-patch+json";
    let patch = "application/json-patch+json";
    let add = json!([{"op": "add", "path": "/data", "value": deeper["data"]}]);
    let further = json!([{"op": "copy", "from": "/data", "path": "/data/x"}]);
    for (request, content_type, body) in [
        (TestRequest::new("POST", REVISIONS), "application/json", nested("deeper", 101)),
        (TestRequest::new("PUT", &path), "application/json", deeper.clone()),
        (TestRequest::new("PATCH", &path), merge, json!({"data": deeper["data"]})),
        (
            TestRequest::new("PATCH", &path),
            "application/strategic-merge-patch+json",
            json!({"data": deeper["data"]}),
        ),
        (TestRequest::new("PATCH", &path), patch, add),
        (TestRequest::new("PATCH", &path), patch, further),
    ] {
        let output = rest.call(request.body(content_type, body.to_string())).await.failure();
        assert_eq!(
            output, "400 BadRequest: the object is nested more than 100 levels deep",
            "{content_type}"
        );
    }
    assert_eq!(rest.call(TestRequest::new("DELETE", &path)).await.code, 200);
    assert_eq!(rest.get(&path).await.code, 404);
}

#[tokio::test]
async fn a_delete_with_an_option_of_the_wrong_type_deletes_nothing() {
    let rest = RestFixture::new().await;
    let path = format!("{MAPS}/a");
    let object = json!({"metadata": {"name": "a"}}).to_string();
    assert_eq!(rest.call(TestRequest::new("POST", MAPS).body("application/json", object)).await.code, 201);
    for (options, named) in [
        (json!({"dryRun": "All"}), "dryRun"),
        (json!({"dryRun": [true]}), "dryRun"),
        (json!({"orphanDependents": "true"}), "orphanDependents"),
        (json!({"propagationPolicy": ["Orphan"]}), "propagationPolicy"),
        (json!({"preconditions": [{"uid": "other"}]}), "preconditions"),
        (json!({"preconditions": {"resourceVersion": 1}}), "preconditions.resourceVersion"),
    ] {
        let request = TestRequest::new("DELETE", &path).body("application/json", options.to_string());
        let output = rest.call(request).await.failure();
        assert!(output.contains(&format!("{named}: Invalid value: must be a")), "{output}");
        assert_eq!(rest.get(&path).await.code, 200, "{options}");
    }
}

#[tokio::test]
async fn bodies_in_protobuf_are_read() {
    let rest = RestFixture::new().await;
    // The ConfigMap `a` with the data a=1, as client-go sends it.
    let kind = b"\x0a\x0f\x0a\x02v1\x12\x09ConfigMap";
    let object = b"\x12\x0d\x0a\x03\x0a\x01a\x12\x06\x0a\x01a\x12\x011\x1a\x00\x22\x00";
    let body = [&b"k8s\0"[..], kind, object].concat();
    let request = TestRequest::new("POST", MAPS).body("application/vnd.kubernetes.protobuf", body);
    let created = rest.call(request).await;
    assert_eq!((created.code, &created.json()["data"]), (201, &json!({"a": "1"})), "{}", created.text());

    let options = b"k8s\0\x0a\x13\x0a\x02v1\x12\x0dDeleteOptions\x12\x05\x22\x03Odd";
    let request = TestRequest::new("DELETE", &format!("{MAPS}/a"))
        .body("application/vnd.kubernetes.protobuf", options.to_vec());
    let output = rest.call(request).await.failure();
    assert!(output.contains("propagationPolicy"), "{output}");
}

#[tokio::test]
async fn interactive_clients_get_indented_json() {
    let rest = RestFixture::new().await;
    let path = "/api/v1/namespaces/default";
    for (request, pretty) in [
        (TestRequest::new("GET", path), false),
        (TestRequest::new("GET", &format!("{path}?pretty=true")), true),
        (TestRequest::new("GET", path).header("user-agent", "curl/8.0"), true),
        (TestRequest::new("GET", &format!("{path}?pretty=false")).header("user-agent", "curl/8.0"), false),
    ] {
        let text = rest.call(request).await.text();
        assert_eq!(text.starts_with("{\n  \"apiVersion\": \"v1\""), pretty, "{text}");
        assert!(text.ends_with("}\n"), "{text}");
    }
}

#[tokio::test]
async fn large_responses_are_compressed_when_accepted() {
    let rest = RestFixture::new().await;
    let map = json!({"metadata": {"name": "large"}, "data": {"a": "x".repeat(200 * 1024)}});
    rest.send("POST", MAPS, &map).await;
    let plain = rest.get(MAPS).await;
    let packed = rest.call(TestRequest::new("GET", MAPS).header("accept-encoding", "gzip")).await;
    assert_eq!((plain.header("content-encoding"), packed.header("content-encoding")), ("", "gzip"));
    assert!(packed.body.len() < plain.body.len() / 10, "{}", packed.body.len());
    let mut unpacked = Vec::new();
    let mut decoder = flate2::read::GzDecoder::new(packed.body.as_ref());
    std::io::Read::read_to_end(&mut decoder, &mut unpacked).expect("gzip");
    assert_eq!(unpacked, plain.body);
}
