//! The spec of a pod's sandbox.

use expect_test::expect;
use xebec_json::json;
use xebec_runtime::SandboxSpec;
use xebec_runtime::fake::Behavior;

use super::test_cluster::TestCluster;

#[tokio::test(start_paused = true)]
async fn sandbox_has_the_names_dns_servers_and_limits_of_its_pod() {
    let cluster = TestCluster::start().await;
    cluster.put(json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "kube-dns", "namespace": "kube-system"},
        "spec": {"clusterIP": "10.43.0.10"}}));
    cluster.until("the service", |cluster| !cluster.services.list().is_empty()).await;
    cluster.runtime.add_image("nginx", Behavior::Run);
    let uid = cluster.bind(
        "a",
        json!({
            "hostname": "web", "subdomain": "shop", "dnsPolicy": "None",
            "dnsConfig": {"nameservers": ["192.0.2.1"]},
            "hostAliases": [{"ip": "192.0.2.7", "hostnames": ["db", "db.test"]}],
            "containers": [{"name": "web", "image": "nginx", "resources": {"limits": {"cpu": "1", "memory": "64Mi"}}}],
        }),
    );
    cluster.until_running("a").await;
    let spec = cluster.runtime.sandbox_spec(&uid).expect("the runtime has the spec");
    let spec = SandboxSpec { log_dir: Default::default(), memory_dirs: Vec::new(), ..spec };
    expect![[r#"
        SandboxSpec {
            pod_uid: "uid-2",
            namespace: "default",
            name: "a",
            hostname: "web",
            fqdn: Some(
                "web.shop.default.svc.cluster.local",
            ),
            host_network: false,
            host_pid: false,
            host_ipc: false,
            share_pid_namespace: false,
            user_namespace: false,
            hostname_as_fqdn: false,
            host_aliases: [
                HostAlias {
                    ip: "192.0.2.7",
                    names: [
                        "db",
                        "db.test",
                    ],
                },
            ],
            resolv_conf: Some(
                "nameserver 192.0.2.1\n",
            ),
            resources: Resources {
                cpu_request_millis: Some(
                    1000,
                ),
                cpu_limit_millis: Some(
                    1000,
                ),
                memory_limit_bytes: Some(
                    67108864,
                ),
                pids_limit: Some(
                    4096,
                ),
                oom_score_adj: None,
                cpuset: None,
                huge_pages: [],
            },
            log_dir: "",
            memory_dirs: [],
            sysctls: [],
            selinux_level: None,
            termination_grace_seconds: 30,
        }
    "#]]
    .assert_debug_eq(&spec);
    let limits = cluster.runtime.container_spec(&uid, "web.0").expect("the runtime has the spec").resources;
    assert_eq!((limits.memory_limit_bytes, limits.oom_score_adj), (Some(64 << 20), Some(-997)));
    let other = cluster.bind("b", json!({"containers": [{"name": "web", "image": "nginx"}]}));
    cluster.until_running("b").await;
    let resolv =
        cluster.runtime.sandbox_spec(&other).and_then(|spec| spec.resolv_conf).expect("a resolv.conf");
    assert!(
        resolv.starts_with("search default.svc.cluster.local svc.cluster.local cluster.local"),
        "{resolv}"
    );
    assert!(resolv.ends_with("nameserver 10.43.0.10\noptions ndots:5\n"), "{resolv}");
    let limits = cluster.runtime.container_spec(&other, "web.0").expect("the runtime has the spec").resources;
    assert_eq!((limits.memory_limit_bytes, limits.oom_score_adj), (None, Some(1000)));
    cluster.stop().await;
}
