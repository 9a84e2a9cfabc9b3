//! Small requests that multiply, and what a master does for others meanwhile.

use std::assert_matches;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use expect_test::expect;
use jiff::Timestamp;
use xebec_json::{Value, json};
use xebec_state::{Key, Operation, Transaction};

use super::{RestFixture, TestRequest};
use crate::clock::Clock;
use crate::tests::{admin, config_map, object, target};
use crate::{ApiServerSettings, ListOptions, Patch, RequestContext};

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const PODS: &str = "/api/v1/namespaces/default/pods";
const REVIEWS: &str = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";

fn pod(containers: Vec<Value>) -> Value {
    json!({"metadata": {"name": "a"}, "spec": {"containers": containers}})
}

fn containers(count: usize) -> Vec<Value> {
    (0..count).map(|n| json!({"name": format!("c{n}"), "image": "i"})).collect()
}

fn merge_patch(path: &str, patch: &Value) -> TestRequest {
    TestRequest::new("PATCH", path).body("application/merge-patch+json", patch.to_string())
}

#[tokio::test]
async fn a_user_without_a_role_can_have_little_decoded() {
    let rest = RestFixture::new().await;
    let aliases = |level: usize| vec![format!("*l{}", level - 1); 10].join(",");
    let levels: String = (1..6).map(|n| format!("l{n}: &l{n} [{}]\n", aliases(n))).collect();
    let mut failures = String::new();
    for (path, content_type, body) in [
        (REVIEWS, "application/yaml", format!("l0: &l0 {{a: 1}}\n{levels}")),
        (REVIEWS, "application/json", " ".repeat(100_000)),
        (MAPS, "application/yaml", "not: [even, yaml".to_owned()),
    ] {
        let request = TestRequest::new("POST", path).by("nobody", "none").body(content_type, body);
        failures += &format!("{:.110}\n", rest.call(request).await.failure());
    }
    expect![[r#"
        413 RequestEntityTooLarge: Request entity too large: the YAML expands too far: use fewer aliases, or split the
        413 RequestEntityTooLarge: Request entity too large: limit is 65536
        403 Forbidden: configmaps is forbidden: User "nobody" cannot create resource "configmaps" in API group "" in t
    "#]].assert_eq(&failures);
}

#[tokio::test]
async fn objects_that_multiply_are_refused() {
    let rest = RestFixture::new().await;
    let maps = format!(r#"{{"a": [{}1]}}"#, r#"{"":0},"#.repeat(200_000));
    let arguments = json!({"name": "a", "image": "b", "args": vec![""; 100_000]});
    let mut failures = String::new();
    for body in [
        maps,
        pod(vec![json!({}); 20_001]).to_string(),
        pod(vec![arguments]).to_string(),
        pod(containers(10_000)).to_string(),
    ] {
        let request = TestRequest::new("POST", PODS).body("application/json", body);
        failures += &format!("{}\n", rest.call(request).await.failure());
    }
    expect![[r#"
        400 BadRequest: the request body is not valid JSON: the document has too many values: split it into several objects at line 1 column 1000912
        400 BadRequest: the object has 20001 maps in its lists; the limit is 20000
        400 BadRequest: the object has 100001 items in its lists; the limit is 100000
        400 BadRequest: the object has 4399231 bytes with its defaults and field owners; the limit is 1572864
    "#]].assert_eq(&failures);
}

#[tokio::test]
async fn errors_and_warnings_quote_little_of_the_input() {
    let rest = RestFixture::new().await;
    let many = rest.send("POST", PODS, &pod(vec![json!({}); 2_000])).await.json();
    assert_eq!(many["details"]["causes"].as_array().map(Vec::len), Some(100));
    assert!(many["message"].as_str().is_some_and(|message| message.ends_with("; and 3900 more")));

    let long = rest.send("POST", MAPS, &json!({"metadata": {"name": "\u{1}".repeat(100_000)}})).await;
    assert!(long.code == 422 && long.body.len() < 32 << 10, "{} bytes", long.body.len());

    let ctx = admin();
    let variable = json!({"name": "A".repeat(100_000)});
    let twice = pod(vec![json!({"name": "a", "image": "b", "env": [variable, variable]})]);
    rest.api.0.create(&ctx, &target("pods", ""), object(twice)).await.expect("created");
    assert_matches!(&ctx.warnings.take()[..], [warning] if warning.len() <= 4 << 10);
}

#[tokio::test]
async fn field_owners_give_way_when_the_object_fits_only_without_them() {
    let rest = RestFixture::new().await;
    let data: xebec_json::Map = (0..4_000).map(|n| (format!("{n:0200}"), json!(""))).collect();
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": data});
    let apply = TestRequest::new("PATCH", &format!("{MAPS}/a?fieldManager=m"));
    let refused = rest.call(apply.body("application/apply-patch+yaml", map.to_string())).await.failure();
    assert!(refused.ends_with("with its defaults and field owners; the limit is 1572864"), "{refused}");

    let created = rest.send("POST", MAPS, &map).await;
    assert!(created.header("warning").contains("managedFields was dropped"));
    assert_eq!((created.code, created.json()["metadata"].get("managedFields")), (201, None));
}

#[tokio::test]
async fn a_stored_object_over_the_limits_can_change_but_not_grow() {
    let rest = RestFixture::new().await;
    let mut stored = rest.send("POST", PODS, &pod(containers(1))).await.json();
    stored["metadata"].as_object_mut().expect("metadata").retain(|name, _| name != "resourceVersion");
    stored["metadata"]["finalizers"] = json!(["example.com/a", "example.com/b"]);
    stored["spec"]["containers"][0]["args"] = json!(vec!["x".repeat(16); 110_000]);
    let operations = vec![Operation::Put(Key::new("pods", "default", "a"), stored.to_string().into())];
    let written = rest.api.0.store().propose(Transaction { operations, ..Transaction::default() }).await;
    written.expect("stored");

    let path = format!("{PODS}/a");
    let grown = merge_patch(&path, &json!({"metadata": {"annotations": {"a": "x".repeat(10_000)}}}));
    assert!(rest.call(grown).await.failure().starts_with("400 BadRequest: the object has"));
    let controller = RequestContext::system("test", 1);
    let status = target("pods", "a").subresource("status");
    let report =
        Patch::Merge(json!({"status": {"message": "x".repeat(10_000), "podIPs": [{"ip": "10.0.0.1"}]}}));
    rest.api.0.patch(&controller, &status, &report).await.expect("a controller can report");
    let shrunk = merge_patch(&path, &json!({"metadata": {"finalizers": ["example.com/a"]}}));
    assert_eq!(rest.call(shrunk).await.code, 200);
    assert_eq!(rest.call(TestRequest::new("DELETE", &path)).await.code, 200);
    assert_eq!(rest.call(merge_patch(&path, &json!({"metadata": {"finalizers": null}}))).await.code, 200);
    assert_eq!(rest.get(&path).await.code, 404);
}

#[tokio::test]
async fn selectors_are_bounded() {
    let rest = RestFixture::new().await;
    for (label_selector, expected) in [
        (["!a"; 257].join(","), "the selectors have 257 requirements; the limit is 256"),
        ("!a,".repeat(30_000), "the selectors have 90000 bytes; the limit is 65536"),
    ] {
        let options = ListOptions { label_selector, ..ListOptions::default() };
        let refused = rest.api.0.list(&admin(), &target("pods", ""), &options).await.expect_err("refused");
        assert_eq!(refused.message, expected);
    }
}

/// A clock that runs a hook in the middle of every write.
struct HookedClock(Box<dyn Fn() + Send + Sync>);

impl std::fmt::Debug for HookedClock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("HookedClock")
    }
}

impl Clock for HookedClock {
    fn now(&self) -> Timestamp {
        (self.0)();
        Timestamp::UNIX_EPOCH
    }
}

/// A server whose next write runs `hook`.
async fn with_hook(hook: impl Fn() + Send + Sync + 'static) -> RestFixture {
    let is_armed = Arc::new(AtomicBool::new(false));
    let flag = is_armed.clone();
    let clock = Arc::new(HookedClock(Box::new(move || {
        if flag.swap(false, Ordering::Relaxed) {
            hook();
        }
    })));
    let rest = RestFixture::with_settings(ApiServerSettings { clock, ..ApiServerSettings::default() }).await;
    is_armed.store(true, Ordering::Relaxed);
    rest
}

#[tokio::test]
async fn a_panic_costs_only_its_request() {
    let rest = with_hook(|| panic!("a bug")).await;
    let maps = target("configmaps", "");
    let failed = rest.api.0.create(&admin(), &maps, config_map("a", "1")).await.expect_err("a panic");
    assert!(failed.message.starts_with("the request met a bug in the master"), "{failed}");
    rest.api.0.create(&admin(), &maps, config_map("a", "1")).await.expect("created");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_only_worker_serves_others_during_a_large_request() {
    let (answer, answers) = mpsc::channel();
    let answers = Mutex::new(answers);
    let rest = with_hook(move || {
        let answer = answer.clone();
        tokio::spawn(async move { answer.send(()) });
        answers
            .lock()
            .expect("one caller")
            .recv_timeout(Duration::from_secs(20))
            .expect("the other task runs");
    })
    .await;
    let large = object(pod(containers(1_000)));
    let write = tokio::spawn(async move { rest.api.0.create(&admin(), &target("pods", ""), large).await });
    write.await.expect("the task ends").expect("created");
}

/// Comparing each item with each other takes many minutes here.
#[tokio::test]
async fn long_lists_are_validated() {
    let rest = RestFixture::new().await;
    let finalizers: Vec<String> = (0..50_000).map(|n| format!("a/{n}")).collect();
    let map = json!({"metadata": {"name": "a", "finalizers": finalizers}});
    assert_eq!(rest.send("POST", MAPS, &map).await.code, 201);
    assert_eq!(rest.call(merge_patch(&format!("{MAPS}/a"), &json!({"data": {"a": "b"}}))).await.code, 200);

    let file = json!({"fileKeyRef": {"volumeName": "missing", "path": "a", "key": "a"}});
    let variables = vec![json!({"name": "A", "valueFrom": file}); 9_000];
    let mut files = pod(vec![json!({"name": "a", "image": "b", "env": variables})]);
    files["spec"]["volumes"] = (0..10_000).map(|n| json!({"name": format!("v{n}")})).collect();
    assert_eq!(rest.send("POST", PODS, &files).await.code, 422);

    let ports =
        |count: u16| (1..=count).map(|n| json!({"name": format!("p{n}"), "port": n})).collect::<Vec<_>>();
    let services = "/api/v1/namespaces/default/services";
    let service = json!({"metadata": {"name": "a"}, "spec": {"ports": ports(10_000)}});
    assert_eq!(rest.send("POST", services, &service).await.code, 201);
    let node_port = json!({"spec": {"type": "NodePort"}});
    assert_eq!(rest.call(merge_patch(&format!("{services}/a"), &node_port)).await.code, 422);
}

#[tokio::test]
async fn large_services_and_ingresses_share_a_limit_of_their_namespace() {
    let rest = RestFixture::new().await;
    let addresses: fn(u32) -> Value = |count| {
        let ranges: Vec<String> = (0..count).map(|n| format!("10.0.{}.{}/32", n / 256, n % 256)).collect();
        json!({"type": "LoadBalancer", "ports": [{"port": 80}], "loadBalancerSourceRanges": ranges})
    };
    let hosts: fn(u32) -> Value = |count| {
        let hosts: Vec<String> = (0..count).map(|n| format!("h{n}")).collect();
        json!({"rules": [{}], "tls": [{"hosts": hosts}]})
    };
    for (path, spec) in [
        ("/api/v1/namespaces/default/services", addresses),
        ("/apis/networking.k8s.io/v1/namespaces/default/ingresses", hosts),
    ] {
        for (name, count, code) in
            [("a", 49_900, 201), ("b", 200, 403), ("small", 50, 201), ("small2", 50, 201)]
        {
            let object = json!({"metadata": {"name": name}, "spec": spec(count)});
            assert_eq!(rest.send("POST", path, &object).await.code, code, "{path} {name}");
        }
        let shrink = merge_patch(&format!("{path}/a"), &json!({"spec": spec(200)}));
        assert_eq!(rest.call(shrink).await.code, 200);
    }
}
