//! The embedded form, `scripts/up.sh --single`: one process, one node, the same guestbook,
//! and nothing left afterwards.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use xebec_tests::curl::curl;
use xebec_tests::demo::{Demo, DemoAccess};
use xebec_tests::permissions::{assert_private, permission_bits};
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

fn main() -> ExitCode {
    suite::run(
        Demo::up_single,
        test_cases![
            up_prints_urls_and_kubeconfig,
            guestbook_stores_entries,
            top_shows_node_and_container_usage,
            files_with_secrets_are_private,
            second_up_changes_nothing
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
    assert!(curl(&[&format!("{url}/entries")]).expect("answers").contains("alone"));
}

fn second_up_changes_nothing(demo: &Demo) {
    demo.wait_for_all_pods();
    let before = process_and_pod_identities(demo);
    assert_eq!(demo.run_up_script(), *demo.access(), "up.sh prints the same addresses");
    assert_eq!(process_and_pod_identities(demo), before, "a second up.sh restarts nothing");
}

/// The master's and the node's folder, the keys, and what the containers were configured by, which
/// has the Secrets of their environment.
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
    assert!(!configurations.is_empty(), "the guestbook runs");
    files.extend(configurations);
    assert_private(&files);
}

fn dir_entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).expect("a folder").map(|entry| entry.expect("an entry").path()).collect()
}

/// By `top`: the node, and each container of the guestbook's pods. The guestbook itself may hold
/// less than a MiB, which is shown as 0 as kubectl does; redis never does.
fn top_shows_node_and_container_usage(demo: &Demo) {
    let nodes = demo.xctl(&["top", "nodes"]).expect("measures");
    assert!(nodes.starts_with("NAME") && nodes.contains('%') && nodes.lines().count() == 2, "{nodes}");
    eventually("what the pods use", Duration::from_secs(30), || {
        let pods = demo.xctl(&["top", "pods", "--containers", "--no-headers", "--sort-by", "memory"])?;
        let mut usage = Vec::new();
        for line in pods.lines() {
            let [pod, container, cpu, memory] = line.split_whitespace().collect::<Vec<_>>()[..] else {
                anyhow::bail!("four columns: {line}")
            };
            let (cpu, memory) = (cpu.strip_suffix('m'), memory.strip_suffix("Mi"));
            let _: u64 = cpu.context("millicores")?.parse()?;
            let memory_mib: u64 = memory.context("mebibytes")?.parse()?;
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

/// What a user would see change: the process, and the pods with their restarts.
fn process_and_pod_identities(demo: &Demo) -> (i32, Vec<String>) {
    let pods = demo.xctl_json(&["get", "pods", "-A"]).expect("pods");
    let pods = pods["items"].as_array().expect("a list").iter().map(|pod| {
        format!("{} {}", pod["metadata"]["uid"], pod["status"]["containerStatuses"][0]["restartCount"])
    });
    (demo.pid("single").expect("a pid"), pods.collect())
}
