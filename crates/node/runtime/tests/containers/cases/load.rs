//! Concurrent pod starts, and the latency of single operations.

use std::time::{Duration, Instant};

use xebec_runtime::Runtime;

use crate::test_node::TestNode;

pub(super) async fn many_pods_at_once() {
    let node = TestNode::new().await;
    let started = Instant::now();
    let start = async |round: usize| {
        let uid = format!("u{round}");
        node.runtime.run_sandbox(node.sandbox(&uid)).await.expect("runs");
        for id in ["a", "b"] {
            let spec = node.container(&format!("{id}-{round}"), "echo up; exec sleep 1000");
            node.runtime.start_container(&uid, spec).await.expect("starts");
        }
        let ended = node.container(&format!("c-{round}"), "exit 2");
        node.runtime.start_container(&uid, ended).await.expect("starts");
        assert_eq!(node.wait_for_exit(&uid, &format!("c-{round}")).await.0, 2);
        uid
    };
    let uids = futures::future::join_all((0..20).map(start)).await;
    eprintln!("  60 containers in 20 pods after {} ms", started.elapsed().as_millis());
    let sandboxes = node.runtime.list().await.expect("lists");
    let ips: std::collections::BTreeSet<_> = sandboxes.iter().flat_map(|sandbox| &sandbox.ips).collect();
    assert_eq!((sandboxes.len(), ips.len()), (20, 20));
    futures::future::join_all(uids.iter().map(async |uid| {
        node.runtime.remove_sandbox(uid).await.expect("removes");
    }))
    .await;
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

/// Prints latencies without asserting on them.
pub(super) async fn print_latencies() {
    let node = TestNode::new().await;
    let mut sandboxes = vec![];
    let mut containers = vec![];
    let mut execs = vec![];
    let mut removals = vec![];
    for round in 0..10 {
        let uid = format!("u{round}");
        let started = Instant::now();
        node.runtime.run_sandbox(node.sandbox(&uid)).await.expect("runs");
        sandboxes.push(started.elapsed());
        let started = Instant::now();
        node.runtime.start_container(&uid, node.container("a-0", "exec sleep 1000")).await.expect("starts");
        containers.push(started.elapsed());
        let started = Instant::now();
        node.exec(&uid, "a-0", "true").await;
        execs.push(started.elapsed());
        let started = Instant::now();
        node.runtime.remove_sandbox(&uid).await.expect("removes");
        removals.push(started.elapsed());
    }
    for (operation, mut times) in
        [("sandbox", sandboxes), ("container", containers), ("exec", execs), ("removal", removals)]
    {
        times.sort();
        let ms = |time: Duration| time.as_secs_f64() * 1000.0;
        eprintln!("  {operation}: median {:.1} ms, worst {:.1} ms", ms(times[times.len() / 2]), ms(times[9]));
    }
}
