//! What add-ons and their administrators expect of a node.

use std::fs;
use std::process::Command;

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_model::pod;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::programs;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;

use super::TIMEOUT;

/// Runs a pod with one volume, which it has at `/var/log`, and returns it once it is ready.
fn run_pod(demo: &Demo, name: &str, node: &str, image: &str, mut volume: Value) -> Value {
    volume["name"] = "data".into();
    let container = json!({"name": "main", "image": image, "volumeMounts": [{"name": "data", "mountPath": "/var/log"}],
        "command": ["/bin/busybox", "sh", "-c", "echo hello; exec /bin/busybox sleep 9999"],
        "readinessProbe": {"exec": {"command": ["/bin/busybox", "true"]}}});
    let spec = json!({"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [container], "volumes": [volume]});
    demo.apply(
        &json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}).to_string(),
    );
    demo.xctl(&["wait", "--for=condition=Ready", "--timeout=60s", "pod", name]).expect("the pod runs");
    demo.api().get(pod::KIND, "default", name).expect("the pod exists")
}

pub(crate) fn a_shipper_finds_logs_until_their_pod_is_gone(demo: &Demo) {
    run_pod(demo, "shipper", "n1", "xebec.local/busybox:1", json!({"hostPath": {"path": "/var/log"}}));
    let pod = run_pod(demo, "later", "n1", "xebec.local/busybox:1", json!({"emptyDir": {}}));
    let id =
        pod["status"]["containerStatuses"][0]["containerID"].as_str().expect("an ID").replace("xebec://", "");
    assert_eq!(id.len(), 64);
    let uid = pod["metadata"]["uid"].as_str().expect("a UID");
    let in_shipper = |line: &str| demo.xctl(&["exec", "shipper", "--", "sh", "-c", line]).expect(line);
    for path in
        [format!("pods/default_later_{uid}/main/0.log"), format!("containers/later_default_main-{id}.log")]
    {
        assert!(in_shipper(&format!("cat /var/log/{path}")).ends_with("Z stdout F hello\n"), "{path}");
    }
    demo.xctl(&["delete", "pod", "later"]).expect("deleted");
    assert!(!in_shipper("ls /var/log/pods /var/log/containers").contains("later_"));
    demo.xctl(&["delete", "pod", "shipper"]).expect("deleted");
}

pub(crate) fn claims_probes_and_starts_are_measured(demo: &Demo) {
    let claim =
        json!({"spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}});
    run_pod(demo, "db", "n2", "xebec.local/busybox:1", json!({"ephemeral": {"volumeClaimTemplate": claim}}));
    let get = |path: &str| {
        demo.kubectl().run(&["get", "--raw", &format!("/api/v1/nodes/n2/proxy/{path}")]).expect(path)
    };
    let pages = get("metrics") + &get("metrics/probes");
    for series in [
        r#"kubelet_volume_stats_available_bytes{namespace="default",persistentvolumeclaim="db-data"}"#,
        r#"prober_probe_total{container="main",namespace="default",pod="db""#,
        "kubelet_pod_start_duration_seconds_sum",
        "kubelet_certificate_manager_client_ttl_seconds",
        "kubernetes_build_info",
    ] {
        assert!(
            pages.lines().any(|line| line.starts_with(series) && !line.ends_with(" 0.0")),
            "{series}: {pages}"
        );
    }
    assert!(get("runningpods/").contains(r#""name":"db""#));
    let summary: Value = serde_json::from_str(&get("stats/summary")).expect("JSON");
    for field in ["availableBytes", "rssBytes", "usageBytes", "workingSetBytes"] {
        assert!(summary["node"]["memory"][field].as_u64() > Some(0), "{field}");
    }
    let pod = summary["pods"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|it| it["podRef"]["name"] == "db")
        .expect("the pod");
    assert_eq!(pod["volume"][0]["pvcRef"], json!({"namespace": "default", "name": "db-data"}));
    assert!(pod["containers"][0]["memory"]["workingSetBytes"].as_u64() > Some(0), "{pod}");
    demo.xctl(&["delete", "pod", "db"]).expect("deleted");
}

pub(crate) fn a_pushed_image_runs_on_every_node(demo: &Demo) {
    let root = demo.dir().join("pushed");
    let archive = demo.dir().join("pushed.tar");
    fs::create_dir_all(root.join("bin")).expect("a folder");
    fs::copy("/bin/busybox", root.join("bin/busybox")).expect("copied");
    expect_success(
        Command::new(programs::xebec())
            .args(["image", "pack", "--name=xebec.local/pushed:1", "--output"])
            .args([&archive, &root]),
    );
    let push = |flags: &[&str]| demo.xctl(&[&["image", "push", &archive.to_string_lossy()], flags].concat());
    demo.xctl(&["label", "node", "n1", "images=all"]).expect("labeled");
    let mut from_input = Xctl::new(&demo.kubeconfig()).command(&["image", "push", "-", "-l", "images=all"]);
    from_input.stdin(fs::File::open(&archive).expect("opened"));
    assert_eq!(expect_success(&mut from_input), "node/n1 has xebec.local/pushed:1\n");
    // It gets the archive from n1, as a node that joins would.
    demo.xctl(&["label", "node", "n2", "images=all"]).expect("labeled");
    for node in ["n1", "n2"] {
        run_pod(demo, "pushed", node, "xebec.local/pushed:1", json!({"emptyDir": {}}));
        demo.xctl(&["delete", "pod", "pushed"]).expect("deleted");
    }
    assert_eq!(
        push(&[]).expect("pushed"),
        "node/n1 has xebec.local/pushed:1\nnode/n2 has xebec.local/pushed:1\n"
    );
    eventually("each node to keep only the second archive", TIMEOUT, || {
        let mut find = Command::new("find");
        find.arg(demo.dir()).args(["-maxdepth", "5", "-path", "*/images/pushed/*.names", "-printf", "%.2f"]);
        let kept = find.output()?.stdout;
        ensure!(kept == b"2-2-", "{}", kept.escape_ascii());
        Ok(())
    });
    let token = demo.xctl(&["create", "token", "-n", "kube-system", "kube-proxy"]).expect("a token");
    let mut config = demo.xctl_json(&["config", "view", "--raw"]).expect("a kubeconfig");
    config["users"][0]["user"] = json!({"token": token.trim()});
    let kubeconfig = demo.dir().join("proxy.kubeconfig");
    fs::write(&kubeconfig, config.to_string()).expect("written");
    let refusal = Xctl::new(&kubeconfig).expect_failure(&["image", "push", &archive.to_string_lossy()]);
    assert!(refusal.contains("may not push images"), "{refusal}");
    fs::write(&archive, "").expect("written");
    let refusal = push(&["-l", "kubernetes.io/hostname=n2"]).expect_err("no archive");
    assert!(format!("{refusal:#}").contains("node/n2: the archive has neither"), "{refusal:#}");
}

pub(crate) fn a_label_leaves_a_service_to_another_proxy(demo: &Demo) {
    for (label, is_served) in [("=other", false), ("-", true)] {
        demo.xctl(&["label", "service", "box", &format!("service.kubernetes.io/service-proxy-name{label}")])
            .expect("labeled");
        eventually("the proxy to follow", TIMEOUT, || {
            let line = "exec box -c server -- busybox timeout 2 wget -qO- box.default";
            let answer = demo.xctl(&Vec::from_iter(line.split(' ')));
            ensure!(answer.is_ok() == is_served, "{answer:?}");
            Ok(())
        });
        let trace = demo.xctl_output(&["net", "trace", "box", "svc/box:80"]).expect("it runs");
        let text = String::from_utf8_lossy(&trace.stdout);
        assert_eq!(text.contains("leaves default/box to another proxy"), !is_served, "{trace:?}");
    }
}

pub(crate) fn check_names_what_a_host_lacks(demo: &Demo) {
    let check = |before: &str| {
        let script = format!("mount -t tmpfs none /var/log; {before} exec \"$0\" check --data-dir \"$1\"");
        let mut command = Command::new("unshare");
        command
            .args(["--net", "--mount", "sh", "-ec", &script])
            .args([programs::xebec(), demo.dir().join("unused")]);
        let output = command.output().expect("it starts");
        (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (has_passed, text) = check("");
    assert!(
        has_passed && text.contains("ok      module nft_tproxy\n") && !demo.dir().join("unused").exists(),
        "{text}"
    );
    let hide_memory =
        "cd /sys/fs/cgroup; mount -t tmpfs none memory || mount --bind /dev/null cgroup.controllers;";
    let (has_passed, text) = check(hide_memory);
    assert!(!has_passed && text.contains("cgroup_enable=memory"), "{text}");
}

/// The host test installs packages. No host of the demo allows that.
pub(crate) fn upgrades_are_off_unless_a_host_allows_them(demo: &Demo) {
    let pack = "install -D /dev/null $0/usr/local/bin/xebec; tar -czf package $0";
    let folder = concat!("xebec-", env!("CARGO_PKG_VERSION"), "-linux-amd64");
    expect_success(Command::new("sh").args(["-ec", pack, folder]).current_dir(demo.dir()));
    let package = demo.dir().join("package");
    let refusal =
        Xctl::new(&demo.kubeconfig()).expect_failure(&["cluster", "upgrade", &package.to_string_lossy()]);
    for member in ["master m1", "master m2", "master m3", "node n1", "node n2"] {
        assert!(refusal.contains(&format!("{member}: upgrades are off: set allow_upgrades")), "{refusal}");
    }
    assert!(refusal.contains("nothing was installed"), "{refusal}");
}
