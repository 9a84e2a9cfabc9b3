//! Objects as typed clients send and read them: with other zero values, and in protobuf.

use xebec_json::{Value, json};
use xebec_schema::protobuf;

use super::{RestFixture, TestRequest};

const TEMPLATES: &str = "/api/v1/namespaces/default/podtemplates";

fn template() -> Value {
    json!({"metadata": {"name": "a"}, "template": {"spec": {
        "hostNetwork": false, "tolerations": [], "containers": [{"name": "c", "image": "i"}]}}})
}

#[tokio::test]
async fn zero_values_are_dropped_and_are_no_change() {
    let rest = RestFixture::new().await;
    let created = rest.send("POST", TEMPLATES, &template()).await.json();
    let spec = created["template"]["spec"].as_object().expect("a spec");
    assert_eq!((spec.get("hostNetwork"), spec.get("tolerations")), (None, None));
    let mut returned = created.clone();
    returned["template"]["metadata"] = json!({"creationTimestamp": null});
    returned["template"]["spec"]["hostPID"] = json!(false);
    assert_eq!(rest.send("PUT", &format!("{TEMPLATES}/a"), &returned).await.json(), created);
}

#[tokio::test]
async fn clients_that_accept_only_protobuf_get_it() {
    let rest = RestFixture::new().await;
    let created = rest.send("POST", TEMPLATES, &template()).await.json();
    let get = |suffix: &str| {
        TestRequest::new("GET", &format!("{TEMPLATES}{suffix}")).header("accept", protobuf::MEDIA_TYPE)
    };
    let object = protobuf::decode(&rest.call(get("/a")).await.body).expect("an object");
    assert_eq!(Some(&object), created.as_object());
    assert_eq!(protobuf::decode(&rest.call(get("/b")).await.body).expect("a Status")["code"], 404);
    assert_eq!(rest.call(get("")).await.header("content-type"), protobuf::MEDIA_TYPE);
    let watch = rest.call(get("?watch=true&timeoutSeconds=1")).await;
    assert_eq!(watch.header("content-type"), protobuf::WATCH_MEDIA_TYPE);
    assert_eq!(Some(watch.body.to_vec()), protobuf::watch_frame("ADDED", &object));
}
