//! The `Warning` headers, as kubectl reads them.

use xebec_json::json;

use super::{RestFixture, TestResponse};

fn headers(response: &TestResponse) -> Vec<String> {
    let all = response.headers.get_all("warning").iter();
    all.map(|value| String::from_utf8(value.as_bytes().to_vec()).expect("UTF-8")).collect()
}

#[tokio::test]
async fn complete_manifests_apply_with_warnings() {
    let rest = RestFixture::new().await;
    let spec = json!({"ports": [{"port": 80, "protocol": "SCTP"}]});
    let path = "/api/v1/namespaces/default/services";
    let created = rest.send("POST", path, &json!({"metadata": {"name": "db"}, "spec": spec})).await;
    assert_eq!(created.code, 201);
    let reason = "Services forward TCP and UDP only";
    assert_eq!(headers(&created), [format!(r#"299 - "spec.ports[0].protocol has no effect: {reason}""#)]);
}

#[tokio::test]
async fn user_input_in_warnings_is_escaped() {
    let rest = RestFixture::new().await;
    let item = json!({"key": "k", "path": "Größe\""});
    let volume = json!({"name": "v", "configMap": {"name": "m", "items": [item, item]}});
    let spec = json!({"containers": [{"name": "c", "image": "i"}], "volumes": [volume]});
    let pod = json!({"metadata": {"name": "a"}, "spec": spec});
    let created = rest.send("POST", "/api/v1/namespaces/default/pods", &pod).await;
    assert_eq!(created.code, 201, "{}", created.text());
    let expected =
        r#"299 - "spec.volumes[0].configMap: two files have the path \"Größe\\\"\", and the last one wins""#;
    assert_eq!(headers(&created), [expected]);
}
