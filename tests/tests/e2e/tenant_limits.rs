//! Small inputs that multiply, from a user with `edit` in one namespace. Each meets a master under a cap on its
//! memory, and a client that waits for a minute.

use std::fs;
use std::process::{Command, ExitCode};

use anyhow::ensure;
use expect_test::expect;
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_success;
use xebec_tests::masters::Masters;
use xebec_tests::{independent_tests, suite};

const MAX_GROWTH_BYTES: u64 = 1 << 30;

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        small_requests_that_expand_beyond_the_limits_are_rejected,
        small_requests_that_multiply_cost_a_master_little_memory,
        a_collection_larger_than_a_grpc_message_is_listed,
        large_workloads_under_a_quota_cost_the_leader_little_memory,
    ])
}

/// Without limits, each of these authorized requests would exhaust the master's memory or stack.
fn small_requests_that_expand_beyond_the_limits_are_rejected() {
    let masters = start_capped_master();
    masters
        .xctl()
        .run(&["create", "configmap", "settings", "--from-literal=a=b"])
        .expect("the create succeeds");
    for command in [
        "create role revisions --verb=create --resource=controllerrevisions",
        "create rolebinding revisions --role=revisions --user=tenant",
    ] {
        masters.xctl().run(&command.split(' ').collect::<Vec<_>>()).expect("the create succeeds");
    }
    let collection = "/api/v1/namespaces/default/configmaps";
    let object_path = format!("{collection}/settings");
    let aliases = format!("a: &a {}\nb: [{}]\n", "x".repeat(1 << 20), "*a, ".repeat(500_000));
    let doubled: Vec<Value> =
        (0..35).map(|n| json!({"op": "copy", "from": "/data", "path": format!("/data/{n}")})).collect();
    let level = [
        json!({"op": "add", "path": "/b", "value": {}}),
        json!({"op": "move", "from": "/a", "path": "/b/a"}),
        json!({"op": "move", "from": "/b", "path": "/a"}),
    ];
    let mut nested = vec![json!({"op": "add", "path": "/a", "value": {}})];
    nested.extend(vec![level; 3_000].concat());
    let deep = (0..110).fold(json!(1), |inner, _| json!({"a": inner}));
    let revision = json!({"metadata": {"name": "deep"}, "revision": 1, "data": deep});
    let patch = "application/json-patch+json";
    let mut responses = String::new();
    for (method, path, content_type, body) in [
        ("POST", collection, "application/yaml", aliases),
        ("PATCH", &object_path, patch, Value::from(doubled).to_string()),
        ("PATCH", &object_path, patch, Value::from(nested).to_string()),
        (
            "POST",
            "/apis/apps/v1/namespaces/default/controllerrevisions",
            "application/json",
            revision.to_string(),
        ),
    ] {
        let (code, status) = send_as_tenant(&masters, method, path, content_type, &body);
        responses.push_str(&format!("{code} {}\n", status["message"].as_str().unwrap_or_default()));
    }
    expect![[r#"
        413 Request entity too large: the YAML expands too far: use fewer aliases, or split the object
        413 the JSON patch copies and moves more than 8388608 bytes: send the values themselves, or several patches
        400 the object is nested more than 100 levels deep
        400 the object is nested more than 100 levels deep
    "#]]
    .assert_eq(&responses);
    let settings = masters.xctl().json(&["get", "configmap", "settings"]).expect("the object exists");
    assert_eq!(settings["data"], json!({"a": "b"}), "no patch is partially applied");
    masters.assert_healthy("m1");
}

fn small_requests_that_multiply_cost_a_master_little_memory() {
    let masters = start_capped_master();
    masters.xctl().run(&["create", "configmap", "a", "--from-literal=a=b"]).expect("the create succeeds");
    let levels = |first: &str, next: fn(String) -> String, count: usize| {
        let aliases = |level: usize| vec![format!("*l{}", level - 1); 10].join(",");
        let rest: String = (1..=count).map(|n| format!("l{n}: &l{n} {}\n", next(aliases(n)))).collect();
        format!("l0: &l0 {first}\n{rest}")
    };
    let doubled: Value =
        (0..35).map(|n| json!({"op": "copy", "from": "/data", "path": format!("/data/{n}")})).collect();
    let pod = json!({"metadata": {"name": "a"}, "spec": {"containers": vec![json!({}); 100_000]}});
    let subrequests: Value = (0..5_000).map(|n| json!({"name": format!("r{n}")})).collect();
    let requests = [json!({"name": "a".repeat(100_000), "firstAvailable": subrequests})];
    let claim = json!({"metadata": {"name": "a"}, "spec": {"devices": {"requests": requests}}});
    let yaml = "application/yaml";
    let reviews = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
    let claims = "/apis/resource.k8s.io/v1/namespaces/default/resourceclaims";

    let before_kib = memory_kib(&masters, "VmHWM:");
    for (method, path, content_type, body, expected) in [
        ("POST", reviews, yaml, levels("{a: 1}", |all| format!("[{all}]"), 7), "413"),
        ("POST", reviews, yaml, levels("{}", |all| format!("{{<<: [{all}]}}"), 20), "413"),
        (
            "PATCH",
            "/api/v1/namespaces/default/configmaps/a",
            "application/json-patch+json",
            doubled.to_string(),
            "413",
        ),
        ("POST", "/api/v1/namespaces/default/pods", "application/json", pod.to_string(), "400"),
        ("POST", claims, "application/json", claim.to_string(), "422"),
    ] {
        let (code, status) = send_as_tenant(&masters, method, path, content_type, &body);
        assert_eq!(code, expected, "{path}: {:.200}", status.to_string());
        let grown_kib = memory_kib(&masters, "VmHWM:") - before_kib;
        assert!(grown_kib < 80 << 10, "{path}: the master grew by {grown_kib} KiB");
    }
    masters.assert_healthy("m1");
}

fn a_collection_larger_than_a_grpc_message_is_listed() {
    let masters = start_capped_master();
    let services = "/api/v1/namespaces/default/services";
    for number in 0..260 {
        let metadata = json!({"name": format!("large-{number}"), "annotations": {"a": "x".repeat(260_000)}});
        let service = json!({"metadata": metadata, "spec": {"clusterIP": "None"}});
        assert_eq!(
            send_as_tenant(&masters, "POST", services, "application/json", &service.to_string()).0,
            "201"
        );
    }
    let names = masters.xctl().run(&["get", "services", "-o", "name"]).expect("the list succeeds");
    assert_eq!(names.lines().filter(|name| name.contains("large-")).count(), 260);
}

fn large_workloads_under_a_quota_cost_the_leader_little_memory() {
    let masters = start_capped_master();
    masters.xctl().run(&["create", "quota", "none", "--hard=pods=0"]).expect("the create succeeds");
    masters.eventually("the quota's status", || {
        ensure!(masters.xctl().json(&["get", "quota", "none"])?["status"]["used"]["pods"] == "0");
        Ok(())
    });
    let container = json!({"name": "a", "image": "a", "args": ["x".repeat(1_000_000)]});
    let before_kib = memory_kib(&masters, "VmHWM:");
    for (group, plural, mut spec) in [
        ("apps", "replicasets", json!({"replicas": 500})),
        ("apps", "statefulsets", json!({"replicas": 500, "podManagementPolicy": "Parallel"})),
        ("batch", "jobs", json!({"parallelism": 500, "manualSelector": true})),
    ] {
        let policy = if group == "batch" { "Never" } else { "Always" };
        spec["selector"] = json!({"matchLabels": {"app": plural}});
        spec["template"] = json!({"metadata": {"labels": {"app": plural}},
            "spec": {"restartPolicy": policy, "containers": [container]}});
        let path = format!("/apis/{group}/v1/namespaces/default/{plural}");
        let object = json!({"metadata": {"name": plural}, "spec": spec});
        assert_eq!(send_as_tenant(&masters, "POST", &path, "application/json", &object.to_string()).0, "201");
        masters.eventually("the refusal of a pod", || {
            let selector = format!("--field-selector=involvedObject.name={plural}");
            ensure!(masters.xctl().run(&["get", "events", &selector])?.contains("exceeded quota"));
            Ok(())
        });
        let grown_kib = memory_kib(&masters, "VmHWM:") - before_kib;
        assert!(grown_kib < 256 << 10, "{plural}: the master grew by {grown_kib} KiB");
    }
    masters.assert_healthy("m1");
}

/// A master that dies if it takes much more memory, so that a missing limit fails a test and not the machine.
fn start_capped_master() -> Masters {
    let masters = Masters::one();
    let cap_bytes = (memory_kib(&masters, "VmData:") << 10) + MAX_GROWTH_BYTES;
    let limits =
        [format!("--pid={}", masters.pid("m1")), format!("--data={cap_bytes}"), "--core=0".to_owned()];
    expect_success(Command::new("prlimit").args(limits));
    let binding = ["create", "rolebinding", "tenant", "--clusterrole=edit", "--user=tenant"];
    masters.xctl().run(&binding).expect("the create succeeds");
    masters.eventually("the aggregated role", || {
        masters.xctl().run(&["auth", "can-i", "create", "pods", "--as=tenant"])
    });
    masters
}

fn memory_kib(masters: &Masters, field: &str) -> u64 {
    let status = fs::read_to_string(format!("/proc/{}/status", masters.pid("m1"))).expect("the master runs");
    let amount = status.lines().find_map(|line| line.strip_prefix(field)?.strip_suffix("kB"));
    amount.and_then(|amount| amount.trim().parse().ok()).expect("the kernel reports it")
}

/// Sends a request as a user with `edit` in `default`, and allows it a minute. Returns the status code and the body.
fn send_as_tenant(
    masters: &Masters,
    method: &str,
    path: &str,
    content_type: &str,
    body: &str,
) -> (String, Value) {
    masters.write_admin_credentials();
    let cert = masters.dir().join("admin.crt");
    let key = masters.dir().join("admin.key");
    let body_file = masters.dir().join("body");
    fs::write(&body_file, body).expect("the file is accessible");
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--show-error", "--write-out", "\n%{http_code}", "--request", method, "--cacert"]);
    curl.arg(masters.master_dir("m1").join("data/pki/ca.crt"));
    curl.args(["--header", "impersonate-user: tenant"]);
    curl.args(["--max-time", "60"]).arg("--cert").arg(cert).arg("--key").arg(key);
    curl.args(["--header", &format!("content-type: {content_type}"), "--data-binary"]);
    curl.arg(format!("@{}", body_file.display()));
    let output =
        curl.arg(format!("https://{}{path}", masters.client_address("m1"))).output().expect("curl starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let responses = String::from_utf8(output.stdout).expect("the output is UTF-8");
    let (body, code) = responses.rsplit_once('\n').expect("the code comes last");
    (code.to_owned(), serde_json::from_str(body).unwrap_or_default())
}
