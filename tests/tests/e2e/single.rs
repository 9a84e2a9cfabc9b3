//! The single-process cluster of `scripts/up.sh --single`: one master, one node and the guestbook.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use xebec_model::pod;
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::curl::curl;
use xebec_tests::demo::{Demo, DemoAccess};
use xebec_tests::permissions::{assert_private, permission_bits};
use xebec_tests::starvation::{CpuQuota, suspend};
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

/// Longer than the time after which the pods of a lost node are evicted.
const STALL: Duration = Duration::from_secs(11);

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        Demo::up_single,
        test_cases![
            up_prints_urls_and_kubeconfig,
            guestbook_stores_entries,
            top_shows_node_and_container_usage,
            kubelet_port_verifies_without_an_approval,
            files_with_secrets_are_private,
            second_up_changes_nothing,
            starved_host_keeps_its_pods_and_endpoints,
            drained_pods_get_their_grace_and_return_after_a_reboot
        ],
    )
}

fn up_prints_urls_and_kubeconfig(demo: &Demo) {
    let DemoAccess { url, ingress, kubeconfig } = demo.access();
    assert!(url.starts_with("http://") && url.ends_with(":30080"), "{url}");
    assert_eq!(*ingress, url.replace(":30080", ":30880"));
    assert_eq!(*kubeconfig, demo.kubeconfig().display().to_string());
}

fn guestbook_stores_entries(demo: &Demo) {
    let url = &demo.access().url;
    eventually("a post", Duration::from_secs(20), || curl(&["-d", "entry=alone", &format!("{url}/entries")]));
    assert!(curl(&[&format!("{url}/entries")]).expect("the request succeeds").contains("alone"));
}

fn kubelet_port_verifies_without_an_approval(demo: &Demo) {
    let data_dir = demo.dir().join("single/data");
    let address = fs::read_to_string(data_dir.join("address")).expect("the address is recorded");
    let ca = data_dir.join("node/pki/ca.crt").display().to_string();
    let refusal =
        curl(&["--cacert", &ca, &format!("https://{address}:10250/healthz")]).expect_err("no token");
    assert!(refusal.to_string().contains("error: 401"), "{refusal}");
}

fn second_up_changes_nothing(demo: &Demo) {
    demo.wait_for_all_pods();
    let before = process_and_pod_identities(demo);
    assert_eq!(demo.run_up_script(), *demo.access(), "up.sh prints the same addresses");
    assert_eq!(process_and_pod_identities(demo), before, "a second up.sh restarts nothing");
}

fn starved_host_keeps_its_pods_and_endpoints(demo: &Demo) {
    demo.wait_for_all_pods();
    let before = process_and_pod_identities(demo);
    suspend(before.0, STALL);
    let quota = CpuQuota::new(before.0, 5);
    let start = Instant::now();
    while start.elapsed() < STALL {
        // The requests use up the quota, and may time out.
        let _ = demo.xctl(&["get", "pods", "-A", "-o", "json", "--request-timeout", "2s"]);
    }
    assert!(quota.has_throttled());
    drop(quota);
    demo.wait_for_all_pods();
    assert_eq!(process_and_pod_identities(demo), before);
    let events = demo.xctl(&["events", "-A"]).expect("the get succeeds");
    assert!(!events.contains("Node is not ready"), "a pod left its Services: {events}");
}

const GRACEFUL_POD: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: graceful}
spec:
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/sh, -c, "trap 'cat /hook; echo SIGTERM; exit' TERM; sleep 1000 & wait"]
      lifecycle: {preStop: {exec: {command: [/bin/sh, -c, "echo preStop >/hook"]}}}
"#;

fn drained_pods_get_their_grace_and_return_after_a_reboot(demo: &Demo) {
    demo.apply(GRACEFUL_POD);
    demo.wait_for_all_pods();
    let pod_names = || demo.xctl(&["get", "pods", "-A", "-o", "name"]).expect("the get succeeds");
    let before = pod_names();
    demo.drain("single", &[]).expect("the drain succeeds");
    eventually("the status of the drain", Duration::from_secs(30), || {
        let pods = demo.xctl(&["get", "pods", "-A", "--no-headers"])?;
        ensure!(pods.lines().all(|pod| pod.contains(" NodeShutdown ")), "{pods}");
        ensure!(demo.xctl(&["get", "nodes"])?.contains(" NotReady "));
        Ok(())
    });
    assert_eq!(demo.xctl(&["logs", "graceful"]).expect("the log is available"), "preStop\nSIGTERM\n");

    demo.cut_power("single");
    // A killed agent's socket accepts connections until its last thread has ended.
    eventually("the agent's socket to close", Duration::from_secs(10), || {
        let error = demo.drain("single", &[]).expect_err("no agent runs").to_string();
        ensure!(error.contains("start the node's service"), "{error}");
        Ok(())
    });
    fs::write(demo.dir().join("single/data/node/drained"), "an earlier boot").expect("the file is written");
    demo.run_up_script();
    demo.wait_for_all_pods();
    assert_eq!(pod_names(), before);
}

/// Covers the data directories, the keys, and the containers' OCI configurations, whose environment may
/// contain Secrets.
fn files_with_secrets_are_private(demo: &Demo) {
    let data = demo.dir().join("single/data");
    for folder in ["master", "master/pki", "node", "node/pki"] {
        assert_eq!(permission_bits(&data.join(folder)), 0o700, "{folder}");
    }
    let mut files = vec![demo.kubeconfig(), data.join("token")];
    for folder in ["master/pki", "node/pki"] {
        files.extend(dir_entries(&data.join(folder)));
    }
    let pods = dir_entries(&data.join("node/run")).into_iter().map(|pod| pod.join("c"));
    let containers = pods.filter(|path| path.is_dir()).flat_map(|path| dir_entries(&path));
    let configurations: Vec<PathBuf> =
        containers.map(|path| path.join("config.json")).filter(|path| path.exists()).collect();
    assert!(!configurations.is_empty(), "no container configuration was found");
    files.extend(configurations);
    assert_private(&files);
}

fn dir_entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir)
        .expect("the directory is accessible")
        .map(|entry| entry.expect("the entry is readable").path())
        .collect()
}

/// The guestbook may use less than 1 MiB, which is printed as 0, as in kubectl. Redis always uses more.
fn top_shows_node_and_container_usage(demo: &Demo) {
    let nodes = demo.xctl(&["top", "nodes"]).expect("the command succeeds");
    assert!(nodes.starts_with("NAME") && nodes.contains('%') && nodes.lines().count() == 2, "{nodes}");
    eventually("the usage of the pods", Duration::from_secs(30), || {
        let pods = demo.xctl(&["top", "pods", "--containers", "--no-headers", "--sort-by", "memory"])?;
        let mut usage = Vec::new();
        for line in pods.lines() {
            let [pod, container, cpu, memory] = line.split_whitespace().collect::<Vec<_>>()[..] else {
                anyhow::bail!("expected four columns: {line}")
            };
            let cpu = cpu.strip_suffix('m');
            let memory = memory.strip_suffix("Mi");
            let _: u64 = cpu.context("CPU is not in millicores")?.parse()?;
            let memory_mib: u64 = memory.context("memory is not in MiB")?.parse()?;
            ensure!(pod.contains('-') && memory_mib < 64, "{line}");
            usage.push((container.to_owned(), memory_mib));
        }
        let count = |name: &str| usage.iter().filter(|(container, _)| container == name).count();
        ensure!(count("guestbook") == 2 && count("redis") == 1, "{pods}");
        ensure!(
            usage.iter().any(|(container, memory_mib)| container == "redis" && *memory_mib > 0),
            "{pods}"
        );
        ensure!(usage.is_sorted_by_key(|(_, memory_mib)| std::cmp::Reverse(*memory_mib)), "{pods}");
        Ok(())
    });
}

/// Returns the cluster's PID and each pod's UID and restart count.
fn process_and_pod_identities(demo: &Demo) -> (i32, Vec<String>) {
    let pods = demo.api().list(pod::KIND, CLUSTER_WIDE).expect("the get succeeds");
    let pods = pods["items"].as_array().expect("the result is a list").iter().map(|pod| {
        format!("{} {}", pod["metadata"]["uid"], pod["status"]["containerStatuses"][0]["restartCount"])
    });
    (demo.pid("single").expect("the PID is valid"), pods.collect())
}
