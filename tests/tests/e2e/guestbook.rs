//! The guestbook on the demo cluster: everyday `xctl` commands, and availability while the leader, an
//! agent or a node fails.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use xebec_json::Value;
use xebec_model::{pod, replica_set};
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::curl::curl;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::objects::{condition, items};
use xebec_tests::stop_flag::StopOnDrop;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::XctlWatch;
use xebec_tests::{orphans, suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            second_up_changes_nothing,
            exec_returns_output_and_exit_code,
            pod_reaches_a_service_by_name,
            logs_are_read_through_a_deployment,
            describe_shows_a_pod_with_its_events,
            describe_hides_secret_values,
            token_create_prints_a_join_token,
            entries_survive_a_rollout_and_its_undo,
            pods_are_unaffected_by_a_killed_leader,
            restarted_agent_adopts_running_pods,
            pods_move_when_their_node_loses_power,
            redis_restarts_empty_when_its_node_loses_power,
            pods_move_when_their_node_is_drained
        ],
    )
}

/// Boots the demo and signs the guestbook through each node.
fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    for node in NODE_ADDRESSES {
        post(node, &format!("from-{node}"));
    }
    demo.wait_for_all_pods();
    Some(demo)
}

fn second_up_changes_nothing(demo: &Demo) {
    let before = (pids(demo), container_identities(demo));
    let access = demo.run_up_script();
    assert_eq!(access.url, "http://10.99.0.21:30080");
    assert_eq!(access.ingress, "http://10.99.0.21:30880");
    assert_eq!(access.kubeconfig, demo.kubeconfig().display().to_string());
    assert_eq!((pids(demo), container_identities(demo)), before, "a second up.sh restarts nothing");
}

/// Waits until no node has resources of pods that no longer exist.
fn assert_no_orphans(demo: &Demo) {
    for host in ["n1", "n2"] {
        eventually("the node to have no orphaned resources", Duration::from_secs(30), || {
            orphans::check_no_orphans(demo, host)
        });
    }
}

fn exec_returns_output_and_exit_code(demo: &Demo) {
    let website = ready_pod_name(demo, "website");
    let exec =
        |words: &[&str]| demo.xctl_output(&[&["exec", &website, "--"], words].concat()).expect("xctl starts");
    let page = exec(&["cat", "/www/index.html"]);
    assert_eq!(String::from_utf8_lossy(&page.stdout), "<h1>Xebec</h1><p>A website served by busybox.</p>\n");
    assert_eq!(
        exec(&["sh", "-c", "exit 7"]).status.code(),
        Some(7),
        "xctl exits with the command's exit code"
    );
}

fn pod_reaches_a_service_by_name(demo: &Demo) {
    let website = ready_pod_name(demo, "website");
    let exec =
        |words: &[&str]| demo.xctl_output(&[&["exec", &website, "--"], words].concat()).expect("xctl starts");
    for words in [&["wget", "-qO-"][..], &["wget", "-qO-", "-T", "5"]] {
        let page = exec(&[words, &["http://guestbook"]].concat());
        let text = String::from_utf8_lossy(&page.stdout);
        assert!(page.status.success() && text.contains("from-10.99.0.21"), "{words:?}: {page:?}");
    }
}

fn logs_are_read_through_a_deployment(demo: &Demo) {
    let log = demo.xctl(&["logs", "deploy/redis"]).expect("the log is available");
    assert!(log.contains("Ready to accept connections"), "{log}");
    let last = demo.xctl(&["logs", "deploy/redis", "--tail", "1"]).expect("the log is available");
    assert_eq!(last.lines().count(), 1, "{last}");
}

fn describe_shows_a_pod_with_its_events(demo: &Demo) {
    let website = ready_pod_name(demo, "website");
    let page = demo.xctl(&["describe", "pod", &website]).expect("the describe succeeds");
    for part in [website.as_str(), "xebec.local/busybox:1", "Scheduled", "Events"] {
        assert!(page.contains(part), "{part} is not in\n{page}");
    }
    assert!(!page.contains('\u{1b}'), "piped output contains colors: {page:?}");
}

fn describe_hides_secret_values(demo: &Demo) {
    let secret = demo.xctl(&["describe", "secret", "redis"]).expect("the describe succeeds");
    assert!(secret.contains("password") && !secret.contains("three-masts"), "{secret}");
}

fn token_create_prints_a_join_token(demo: &Demo) {
    let token = demo.xctl(&["token", "create", "--ttl", "1m"]).expect("a token is issued");
    assert!(token.starts_with("xbc1") && token.trim().split('.').count() == 3, "the token is malformed");
}

fn entries_survive_a_rollout_and_its_undo(demo: &Demo) {
    let active_replica_set = || {
        let sets =
            demo.api().list_labeled(replica_set::KIND, "default", "app=guestbook").expect("the get succeeds");
        let live =
            items(&sets).find(|set| set["spec"]["replicas"] == 2).expect("one ReplicaSet is scaled up");
        live["metadata"]["name"].clone()
    };
    let first = active_replica_set();
    let wait_for_rollout = |demo: &Demo| {
        demo.xctl(&["rollout", "status", "deployment/guestbook", "--timeout", "60s"])
            .expect("the rollout completes");
        eventually("one ReplicaSet with the pods", Duration::from_secs(20), || {
            let pods = demo.api().list_labeled(pod::KIND, "default", "app=guestbook")?;
            ensure!(items(&pods).count() == 2 && items(&pods).all(is_serving), "{pods}");
            Ok(())
        });
    };
    demo.xctl(&["rollout", "restart", "deployment/guestbook"]).expect("the restart succeeds");
    wait_for_rollout(demo);
    assert_ne!(active_replica_set(), first, "a restart creates a new ReplicaSet");
    demo.xctl(&["rollout", "undo", "deployment/guestbook"]).expect("the undo succeeds");
    wait_for_rollout(demo);
    assert_eq!(active_replica_set(), first, "an undo reactivates the old ReplicaSet");
    assert_every_node_serves(&["from-10.99.0.21", "from-10.99.0.22"]);
    assert_no_orphans(demo);
}

fn pods_are_unaffected_by_a_killed_leader(demo: &Demo) {
    let before = container_identities(demo);
    let leader = demo.leader().expect("there is a leader");
    demo.kill_component(&leader);
    let next = eventually("another leader", Duration::from_secs(10), || {
        let next = demo.leader()?;
        ensure!(next != leader, "{leader} still leads");
        Ok(next)
    });
    assert_ne!(next, leader);
    demo.xctl(&["create", "configmap", "after-the-leader", "--from-literal=a=b"])
        .expect("the new leader accepts writes");
    assert_every_node_serves(&["from-10.99.0.21", "from-10.99.0.22"]);
    assert_eq!(container_identities(demo), before, "the loss of a master affects no pod");
    demo.run_up_script();
    demo.xctl(&["delete", "configmap", "after-the-leader"]).expect("the delete succeeds");
    assert_no_orphans(demo);
}

fn restarted_agent_adopts_running_pods(demo: &Demo) {
    let before = container_identities(demo);
    demo.kill_component("n1");
    assert_every_node_serves(&["from-10.99.0.21", "from-10.99.0.22"]);
    demo.run_up_script();
    assert_eq!(container_identities(demo), before, "the new agent adopts the running pods");
    assert_no_orphans(demo);
    eventually("no notice of a slow start", TIMEOUT, || {
        ensure!(!demo.xctl(&["get", "node", "n1", "-o", "json"])?.contains("agent-restarts-until"));
        Ok(())
    });
}

fn pods_move_when_their_node_loses_power(demo: &Demo) {
    let (lost, survivor) = if ready_pod_node(demo, "redis") == "n1" { ("n2", "n1") } else { ("n1", "n2") };
    let address = if survivor == "n1" { NODE_ADDRESSES[0] } else { NODE_ADDRESSES[1] };
    let nodes = demo.watch(&["get", "nodes"]);
    let pod_watch = demo.watch(&["get", "pods", "-l", "app=guestbook"]);
    eventually("both watches", TIMEOUT, || {
        ensure!(
            nodes.lines().len() == 3 && pod_watch.lines().len() == 3,
            "{:?} {:?}",
            nodes.lines(),
            pod_watch.lines()
        );
        Ok(())
    });
    let failed = failed_reads_during(address, || {
        demo.cut_power(lost);
        eventually("two guestbooks on the other node", Duration::from_secs(30), || {
            let pods = demo.api().list_labeled(pod::KIND, "default", "app=guestbook")?;
            let ready =
                items(&pods).filter(|pod| pod["spec"]["nodeName"] == survivor && is_serving(pod)).count();
            ensure!(ready == 2, "{ready} are ready on {survivor}");
            Ok(())
        });
        eventually("the entries", Duration::from_secs(10), || {
            let found = entries(address)?;
            ensure!(found.contains("from-10.99.0.21") && found.contains("from-10.99.0.22"), "{found}");
            Ok(())
        });
    });
    assert!(
        failed.iter().all(|after| *after < TIMEOUT),
        "reads through the surviving node failed at {failed:?}"
    );
    assert_node_loss_is_reported(demo, lost, &nodes, &pod_watch);
    demo.run_up_script();
    eventually("the node to be Ready again", TIMEOUT, || {
        let rows = nodes.lines_after(3);
        let last = rows.iter().rfind(|row| row.starts_with(lost)).map(String::as_str).unwrap_or_default();
        ensure!(last.split_whitespace().nth(1) == Some("Ready"), "{rows:?}");
        Ok(())
    });
    eventually("the guestbook on both nodes", Duration::from_secs(20), || {
        NODE_ADDRESSES.iter().try_for_each(|n| entries(n).map(drop))
    });
    assert_no_orphans(demo);
}

/// Asserts that the watches show the lost node and its replaced pods, and that events and taints explain
/// it.
fn assert_node_loss_is_reported(demo: &Demo, node: &str, nodes: &XctlWatch, pods: &XctlWatch) {
    let column = |row: &str, number: usize| row.split_whitespace().nth(number).unwrap_or_default().to_owned();
    let rows = nodes.lines_after(3);
    assert!(rows.iter().any(|row| column(row, 0) == node && column(row, 1) == "NotReady"), "{rows:?}");
    let rows = pods.lines_after(3);
    for status in ["Terminating", "Pending", "Running"] {
        assert!(rows.iter().any(|row| column(row, 2) == status), "no pod was {status}: {rows:?}");
    }
    let events = demo.xctl(&["events", "--for", &format!("node/{node}")]).expect("the get succeeds");
    assert!(events.contains("NodeNotReady"), "{events}");
    let page = demo.xctl(&["describe", "node", node]).expect("the describe succeeds");
    assert!(page.contains("node.kubernetes.io/unreachable"), "{page}");
}

fn redis_restarts_empty_when_its_node_loses_power(demo: &Demo) {
    let lost = ready_pod_node(demo, "redis");
    let address = if lost == "n1" { NODE_ADDRESSES[1] } else { NODE_ADDRESSES[0] };
    demo.cut_power(&lost);
    eventually("redis to restart on the other node with an empty volume", Duration::from_secs(40), || {
        let found = entries(address)?;
        ensure!(!found.contains("from-"), "{found}");
        Ok(())
    });
    post(address, "after-redis");
    assert!(entries(address).expect("the request succeeds").contains("after-redis"));
    demo.run_up_script();
    assert_no_orphans(demo);
}

fn pods_move_when_their_node_is_drained(demo: &Demo) {
    demo.wait_for_all_pods();
    let node = ready_pod_node(demo, "redis");
    demo.drain(&node, &[]).expect("the drain succeeds");
    eventually("all pods to serve on the other node", TIMEOUT, || {
        let pods = demo.api().list(pod::KIND, "default")?;
        ensure!(items(&pods).all(|pod| is_serving(pod) && pod["spec"]["nodeName"] != *node), "{pods}");
        Ok(())
    });
    demo.drain(&node, &["--resume"]).expect("the node resumes");
    demo.wait_for_all_pods();
    assert_every_node_serves(&[]);
    assert_no_orphans(demo);
}

fn assert_every_node_serves(expected: &[&str]) {
    for node in NODE_ADDRESSES {
        eventually(&format!("the entries through {node}"), Duration::from_secs(10), || {
            let found = entries(node)?;
            ensure!(expected.iter().all(|entry| found.contains(entry)), "{found}");
            Ok(())
        });
    }
}

/// Returns each pod's name, container ID and restart count, which change if it is replaced or restarted.
fn container_identities(demo: &Demo) -> Vec<(String, String, u64)> {
    let pods = demo.api().list(pod::KIND, CLUSTER_WIDE).expect("the get succeeds");
    let mut identities: Vec<_> = items(&pods)
        .map(|pod| {
            let name = pod["metadata"]["name"].as_str().expect("the object has a name").to_owned();
            let container = pod["status"]["containerStatuses"][0].clone();
            let id = container["containerID"].as_str().unwrap_or_default().to_owned();
            (name, id, container["restartCount"].as_u64().unwrap_or_default())
        })
        .collect();
    identities.sort();
    identities
}

fn pids(demo: &Demo) -> Vec<i32> {
    ["m1", "m2", "m3", "n1", "n2"].map(|host| demo.pid(host).expect("the PID is valid")).to_vec()
}

fn ready_pod_name(demo: &Demo, app: &str) -> String {
    let pods =
        demo.api().list_labeled(pod::KIND, "default", &format!("app={app}")).expect("the get succeeds");
    let pod = items(&pods).find(|pod| is_serving(pod)).expect("a pod is ready");
    pod["metadata"]["name"].as_str().expect("the object has a name").to_owned()
}

fn ready_pod_node(demo: &Demo, app: &str) -> String {
    let pods =
        demo.api().list_labeled(pod::KIND, "default", &format!("app={app}")).expect("the get succeeds");
    let pod = items(&pods).find(|pod| is_serving(pod)).expect("a pod is ready");
    pod["spec"]["nodeName"].as_str().expect("the pod is scheduled").to_owned()
}

fn is_serving(pod: &Value) -> bool {
    pod["metadata"]["deletionTimestamp"].is_null() && condition(pod, "Ready")["status"] == "True"
}

/// Reads the guestbook through `node` in a loop while `action` runs. Returns the times of failed reads.
fn failed_reads_during(node: &str, action: impl FnOnce()) -> Vec<Duration> {
    let stop = AtomicBool::new(false);
    let start = Instant::now();
    let mut failed = Vec::new();
    std::thread::scope(|scope| {
        let _stop = StopOnDrop(&stop);
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                if entries(node).is_err() {
                    failed.push(start.elapsed());
                }
            }
        });
        action();
    });
    failed
}

fn post(node: &str, entry: &str) {
    eventually(&format!("a post to {node}"), Duration::from_secs(10), || {
        curl(&["-d", &format!("entry={entry}"), &format!("http://{node}:30080/entries")])
    });
}

fn entries(node: &str) -> Result<String> {
    curl(&[&format!("http://{node}:30080/entries")])
}
