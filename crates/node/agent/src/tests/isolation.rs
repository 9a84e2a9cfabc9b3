//! Pods that request isolation either get it or do not run, and their status says why.

use std::fs;

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_runtime::fake::Behavior;

use super::test_cluster::{TestCluster, single_container};

/// A spec of one container, with additional fields of the pod and of the container.
fn spec_with(pod: Value, container: Value) -> Value {
    let mut spec = single_container("nginx", "Always");
    spec.as_object_mut().expect("a map").extend(pod.as_object().expect("a map").clone());
    let fields = spec["containers"][0].as_object_mut().expect("a map");
    fields.extend(container.as_object().cloned().expect("a map"));
    spec
}

#[tokio::test(start_paused = true)]
async fn pod_with_unsupported_isolation_is_rejected_for_good() {
    let mut cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let sysctls = |name: &str| json!({"securityContext": {"sysctls": [{"name": name, "value": "1"}]}});
    let profile = json!({"securityContext": {"appArmorProfile": {"type": "Localhost"}}});
    let pods = [
        ("sysctl", spec_with(sysctls("vm.swappiness"), json!({})), "SysctlForbidden"),
        ("apparmor", spec_with(json!({}), profile), "AppArmor"),
        ("windows", spec_with(json!({"os": {"name": "windows"}}), json!({})), "PodOSNotSupported"),
    ];
    for (name, spec, reason) in pods {
        let uid = cluster.bind(name, spec);
        cluster.until("rejected", |cluster| cluster.status(name)["phase"] == "Failed").await;
        let status = cluster.status(name);
        let message = status["message"].as_str().expect("a message").to_owned();
        assert_eq!(status["reason"], reason);
        let cause = message.strip_prefix("Pod was rejected: ").expect("the rejection prefix").to_owned();
        assert_eq!(status["containerStatuses"], Value::Null, "no container was started");
        cluster.until_event(&format!("1 Warning {reason} {cause}")).await;
        assert!(cluster.runtime.sandbox_spec(&uid).is_none());
    }
    cluster.restart().await;
    cluster.advance_seconds(60).await;
    assert_eq!(cluster.status("sysctl")["phase"], "Failed");
    assert!(cluster.runtime.take_calls().is_empty());
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_is_rejected_while_another_has_its_host_port() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let spec = |protocol: &str| {
        spec_with(json!({}), json!({"ports": [{"containerPort": 80, "hostPort": 80, "protocol": protocol}]}))
    };
    for (name, protocol, phase) in [("a", "TCP", "Running"), ("b", "UDP", "Running"), ("c", "TCP", "Failed")]
    {
        cluster.bind(name, spec(protocol));
        cluster.until(phase, |cluster| cluster.status(name)["phase"] == phase).await;
        cluster.advance_seconds(1).await;
    }
    assert_eq!(cluster.status("c")["reason"], "NodePorts");
    cluster.delete_gracefully("a");
    cluster.bind("d", spec("TCP"));
    cluster.until_running("d").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn rejection_of_a_controllers_pod_is_delayed() {
    let cluster = TestCluster::start().await;
    let owner =
        json!({"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "1", "controller": true});
    let spec = spec_with(json!({"nodeName": "n1", "os": {"name": "windows"}}), json!({}));
    cluster.put(json!({"apiVersion": "v1", "kind": "Pod", "spec": spec, "status": {"phase": "Pending"},
        "metadata": {"name": "a", "namespace": "default", "ownerReferences": [owner],
            "creationTimestamp": "2026-01-01T00:00:00Z"}}));
    cluster.advance_seconds(5).await;
    assert_eq!(cluster.status("a")["phase"], "Pending");
    let events = cluster.events();
    assert!(events.iter().any(|event| event.contains("FailedCreatePodSandBox") && event.contains("windows")));
    cluster.until("rejected", |cluster| cluster.status("a")["phase"] == "Failed").await;
    assert_eq!(cluster.status("a")["reason"], "PodOSNotSupported");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn pod_waits_for_its_runtime_handler_and_namespaces() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let class = |name: &str, handler: &str| json!({"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": name}, "handler": handler});
    cluster.put(class("sandboxed", "runsc"));
    cluster.put(class("usual", "runc"));
    let pods = [
        ("other", json!({"runtimeClassName": "sandboxed"})),
        ("none", json!({"runtimeClassName": "later"})),
        ("users", json!({"hostUsers": false, "hostPID": true})),
    ];
    let uids: Vec<String> = pods.map(|(name, pod)| cluster.bind(name, spec_with(pod, json!({})))).into();
    cluster.bind("usual", spec_with(json!({"runtimeClassName": "usual", "hostUsers": true}), json!({})));
    cluster.until_running("usual").await;
    cluster
        .until("events", |cluster| {
            cluster.events().iter().filter(|event| event.contains("FailedCreate")).count() >= 3
        })
        .await;
    let mut events = cluster.events();
    events.retain(|event| event.contains("FailedCreatePodSandBox"));
    let mut events: Vec<&str> = events.iter().filter_map(|event| Some(event.split_once(' ')?.1)).collect();
    events.sort_unstable();
    expect![[r#"
        Warning FailedCreatePodSandBox Failed to create pod sandbox: RuntimeClass "later" does not exist: create it
        Warning FailedCreatePodSandBox Failed to create pod sandbox: RuntimeClass "sandboxed" has the handler "runsc", but this node has only "runc": create the pod without spec.runtimeClassName
        Warning FailedCreatePodSandBox Failed to create pod sandbox: spec.hostUsers is false, but spec.hostPID is true: remove one of the two"#]].assert_eq(&events.join("\n"));
    assert!(uids.iter().all(|uid| cluster.runtime.sandbox_spec(uid).is_none()));
    assert_eq!(cluster.container("users")["state"]["waiting"]["reason"], "ContainerCreating");
    cluster.put(class("later", "runc"));
    cluster.until_running("none").await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn container_waits_for_its_seccomp_profile() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let localhost = |name: &str| json!({"seccompProfile": {"type": "Localhost", "localhostProfile": name}});
    let pod = json!({"securityContext": localhost("other.json")});
    let container = json!({"securityContext": localhost("profiles/audit.json")});
    let uid = cluster.bind("a", spec_with(pod, container));
    cluster.until_state("a", "waiting", "CreateContainerError").await;
    let folder = cluster.config.data_dir.join("seccomp/profiles");
    let file = folder.join("audit.json");
    let message = cluster.container("a")["state"]["waiting"]["message"].clone();
    let expected = format!(
        "securityContext.seccompProfile.localhostProfile \"profiles/audit.json\": {} on node \"n1\": \
         No such file or directory (os error 2)",
        file.display()
    );
    assert_eq!(message, expected);
    fs::create_dir_all(&folder).expect("a folder");
    fs::write(&file, r#"{"defaultAction": "SCMP_ACT_LOG"}"#).expect("written");
    cluster.until_running("a").await;
    let security = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").security;
    assert_eq!(security.seccomp_profile, Some(json!({"defaultAction": "SCMP_ACT_LOG"})));
    assert!(!security.seccomp_unconfined);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn security_context_is_applied_or_refused() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let seccomp =
        |kind: &str, name: &str| json!({"seccompProfile": {"type": kind, "localhostProfile": name}});
    let refused = [
        seccomp("localhost", "a.json"),
        seccomp("Localhost", ""),
        seccomp("Localhost", "../a.json"),
        seccomp("Localhost", "/etc/a.json"),
        json!({"procMount": "Unmasked"}),
    ];
    let mut output = String::new();
    for (number, context) in refused.into_iter().enumerate() {
        let name = format!("refused-{number}");
        cluster.bind(&name, spec_with(json!({}), json!({"securityContext": context})));
        cluster.until_state(&name, "waiting", "CreateContainerError").await;
        let message =
            cluster.container(&name)["state"]["waiting"]["message"].as_str().expect("a text").to_owned();
        output += &format!("{}\n", message.replace(&*cluster.config.data_dir.to_string_lossy(), "DATA_DIR"));
    }
    expect![[r#"
        securityContext.seccompProfile.type "localhost" must be RuntimeDefault, Unconfined or Localhost
        securityContext.seccompProfile.localhostProfile "" must be a path below DATA_DIR/seccomp
        securityContext.seccompProfile.localhostProfile "../a.json" must be a path below DATA_DIR/seccomp
        securityContext.seccompProfile.localhostProfile "/etc/a.json" must be a path below DATA_DIR/seccomp
        securityContext.procMount Unmasked needs spec.hostUsers: false
    "#]]
    .assert_eq(&output);
    let accepted = [
        (json!({"seLinuxOptions": {"type": "spc_t", "level": "s0"}}), false, false),
        (json!({"seLinuxOptions": {}}), false, false),
        (json!({"seccompProfile": {"type": "Unconfined"}}), true, false),
        (json!({"seccompProfile": {"type": "RuntimeDefault"}}), false, false),
        (json!({"supplementalGroupsPolicy": "Merge"}), false, false),
        (json!({"supplementalGroupsPolicy": "Strict"}), false, true),
    ];
    for (number, (context, unconfined, strict)) in accepted.into_iter().enumerate() {
        let name = format!("given-{number}");
        let uid = cluster.bind(&name, spec_with(json!({"securityContext": context}), json!({})));
        cluster.until_running(&name).await;
        let security =
            cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").security;
        let found = (security.seccomp_unconfined, security.only_given_groups, security.seccomp_profile);
        assert_eq!(found, (unconfined, strict, None), "{context}");
    }
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn safe_sysctls_and_protected_mounts_reach_the_runtime() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let sysctls = json!([{"name": "net/ipv4/tcp_fin_timeout", "value": "20"}]);
    let pod = json!({"securityContext": {"sysctls": sysctls}, "volumes": [{"name": "v", "hostPath": {"path": "/srv"}}]});
    let mounts: Vec<Value> = [("/a", Value::Null), ("/b", json!("Enabled")), ("/c", json!("Disabled"))]
        .into_iter()
        .map(|(path, recursive)| {
            json!({"name": "v", "mountPath": path, "readOnly": true, "recursiveReadOnly": recursive})
        })
        .collect();
    let uid = cluster.bind("a", spec_with(pod, json!({"volumeMounts": mounts})));
    cluster.until_running("a").await;
    let sandbox = cluster.runtime.sandbox_spec(&uid).expect("the runtime has the spec");
    assert_eq!(sandbox.sysctls, [("net.ipv4.tcp_fin_timeout".to_owned(), "20".to_owned())]);
    let mounts = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").mounts;
    let protected: Vec<bool> = mounts.iter().map(|mount| mount.recursive_read_only).collect();
    assert_eq!(protected, [false, true, false]);
    let reported =
        [0, 1, 2].map(|index| cluster.container("a")["volumeMounts"][index]["recursiveReadOnly"].clone());
    assert_eq!(reported, ["Disabled", "Enabled", "Disabled"]);
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn group_out_of_range_is_not_dropped_silently() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", spec_with(json!({"securityContext": {"supplementalGroups": [1, -1]}}), json!({})));
    let message = "the id -1 in the securityContext must be between 0 and 2147483647";
    cluster
        .until("refused", |cluster| cluster.container("a")["state"]["waiting"]["message"] == message)
        .await;
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn too_small_memory_limit_is_explained() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    cluster.bind("a", spec_with(json!({}), json!({"resources": {"limits": {"memory": "128m"}}})));
    cluster.until_state("a", "waiting", "CreateContainerConfigError").await;
    let message = cluster.container("a")["state"]["waiting"]["message"].as_str().expect("a text").to_owned();
    assert!(message.starts_with("resources.limits.memory \"128m\" is 0.128 bytes"), "{message}");
    assert!(message.ends_with("did you mean \"128Mi\"?"), "{message}");
    cluster.stop().await;
}

#[tokio::test(start_paused = true)]
async fn namespaces_and_host_names_reach_the_runtime() {
    let cluster = TestCluster::start().await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let pod = json!({"hostUsers": false, "shareProcessNamespace": true, "setHostnameAsFQDN": true});
    let uid = cluster.bind("a", spec_with(pod, json!({"securityContext": {"procMount": "Unmasked"}})));
    cluster.until_running("a").await;
    let sandbox = cluster.runtime.sandbox_spec(&uid).expect("the runtime has the spec");
    assert!(sandbox.user_namespace && sandbox.share_pid_namespace && sandbox.hostname_as_fqdn);
    assert!(cluster.runtime.container_spec(&uid, "web.0").expect("it runs").security.unmasked_proc);

    let pod = json!({"hostnameOverride": "db.example", "hostname": "web", "subdomain": "shop"});
    let uid = cluster.bind("b", spec_with(pod, json!({})));
    cluster.until_running("b").await;
    let sandbox = cluster.runtime.sandbox_spec(&uid).expect("the runtime has the spec");
    assert_eq!((sandbox.hostname.as_str(), sandbox.fqdn), ("db.example", None));
    cluster.stop().await;
}
