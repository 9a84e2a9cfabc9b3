//! The time from a request until a pod's packets follow it, with 1,000 NetworkPolicies and 5,000 pods.
//!
//! It is a hard case: all policies select the one real pod. The others only have an address in their status, and
//! the first has the host's.

use std::fs::File;
use std::net::{Ipv4Addr, UdpSocket};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use nix::sched::{CloneFlags, setns};
use xebec_client::{Client, Patch};
use xebec_json::{Value, json};
use xebec_model::{network_policy, pod};
use xebec_tests::processes::pids_with_command_line;

use crate::BenchOptions;
use crate::masters::MasterGroup;
use crate::node::{NodeAgent, pod_spec};
use crate::objects::{create, create_many};
use crate::report::{Report, goal_status};
use crate::sandbox::HOST_ADDRESS;
use crate::stats::{as_millis, percentile};
use crate::wait::eventually;

const POLICIES: usize = 1000;
const PODS: usize = 5000;
const CHANGES: usize = 100;
const GOAL_MS: f64 = 200.0;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let masters = MasterGroup::boot(&options.xebec, 3).await?;
    let _node = NodeAgent::join(&options.xebec, &masters).await?;
    let client = masters.client(1)?;
    create(&client, &pod_object("client", pod_spec())).await?;
    let probe = DatagramProbe::open()?;
    fill(&client).await?;
    let new_peer: fn(&str) -> Value = |app| json!({"spec": {"egress": egress(app)}});
    // The node has caught up once it follows a later change.
    for (app, arrives) in [("p1", false), ("p0", true), ("p1", false)] {
        client.patch(network_policy::KIND, "default", "p0", &Patch::Merge(new_peer(app))).await?;
        probe.wait_until(arrives).await?;
    }
    report.start_table(
        "Until a change is in force, 1,000 policies and 5,000 pods",
        &["change", "p50 ms", "p99 ms", "p99 goal", ""],
    );

    let new_label: fn(&str) -> Value = |app| json!({"metadata": {"labels": {"app": app}}});
    for (change, kind, patch, [open, closed]) in [
        ("a policy", network_policy::KIND, new_peer, ["p0", "p1"]),
        ("a peer's label", pod::KIND, new_label, ["p1", "p0"]),
    ] {
        let mut times = Vec::new();
        for app in [open, closed].into_iter().cycle().take(CHANGES) {
            let start = Instant::now();
            client.patch(kind, "default", "p0", &Patch::Merge(patch(app))).await?;
            probe.wait_until(app == open).await?;
            times.push(as_millis(start.elapsed()));
        }
        let [p50, p99] = [50, 99].map(|percent| percentile(&mut times, percent));
        report.add_row([
            change.to_owned(),
            format!("{p50:.0}"),
            format!("{p99:.0}"),
            format!("≤ {GOAL_MS} ms"),
            goal_status(p99, GOAL_MS),
        ]);
    }
    Ok(())
}

fn pod_object(name: &str, spec: Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "spec": spec,
        "metadata": {"namespace": "default", "name": name, "labels": {"app": name}}})
}

fn egress(app: &str) -> Value {
    json!([{"to": [{"podSelector": {"matchLabels": {"app": app}}}], "ports": [{"protocol": "UDP"}]}])
}

/// Each policy allows the pod with the next number, so none allows the first.
async fn fill(client: &Client) -> Result<()> {
    let unscheduled = |number: usize| {
        let spec = json!({"schedulerName": "none", "containers": pod_spec()["containers"]});
        pod_object(&format!("p{number}"), spec)
    };
    create_many(client, PODS, unscheduled).await?;
    let addresses = [HOST_ADDRESS].into_iter().chain((0..).map(|it| Ipv4Addr::from_bits(0x0a80_0000 + it)));
    let statuses = stream::iter(addresses.take(PODS).enumerate()).map(async |(number, address)| {
        let patch = Patch::Merge(json!({"status": {"podIP": address, "podIPs": [{"ip": address}]}}));
        client
            .patch_subresource(pod::KIND, "default", &format!("p{number}"), "status", &patch)
            .await
            .map(drop)
    });
    statuses.buffer_unordered(32).try_collect::<()>().await?;
    let policy = |number: usize| {
        json!({"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy",
            "metadata": {"namespace": "default", "name": format!("p{number}")},
            "spec": {"podSelector": {}, "egress": egress(&format!("p{}", number + 1))}})
    };
    create_many(client, POLICIES, policy).await
}

/// Sends from the pod to the host. Nothing answers, so each datagram is judged as a new connection.
struct DatagramProbe {
    in_pod: UdpSocket,
    on_host: UdpSocket,
}

impl DatagramProbe {
    fn open() -> Result<Self> {
        let find_pod =
            || pids_with_command_line(b"/bin/busybox\0sleep\x003600\0").pop().context("no process");
        eventually("the pod", || find_pod().map(drop))?;
        let network = File::open(format!("/proc/{}/ns/net", find_pod()?))?;
        let bind = move || {
            setns(network, CloneFlags::CLONE_NEWNET)?;
            UdpSocket::bind("0.0.0.0:0")
        };
        let in_pod = std::thread::spawn(bind).join().ok().context("a thread panicked")??;
        let on_host = UdpSocket::bind((HOST_ADDRESS, 0))?;
        on_host.set_nonblocking(true)?;
        Ok(Self { in_pod, on_host })
    }

    async fn wait_until(&self, arrives: bool) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            self.in_pod.send_to(&[0], self.on_host.local_addr()?)?;
            tokio::time::sleep(Duration::from_millis(1)).await;
            let received = std::iter::from_fn(|| self.on_host.recv(&mut [0]).ok()).count();
            if (received > 0) == arrives {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "the change has no effect after {TIMEOUT:?}");
        }
    }
}
