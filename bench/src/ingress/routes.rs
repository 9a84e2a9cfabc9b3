//! Changes of HTTPRoutes: how soon a new one answers, what many of them cost, and whether requests fail meanwhile.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_json::{Value, json};
use xebec_model::well_known::GATEWAY_GROUP;
use xebec_tests::go::kubernetes_program;

use super::cluster::{HTTP_PORT, IngressCluster};
use crate::process::run_to_completion;
use crate::report::{Report, goal_status};
use crate::stats::{as_millis, percentile};
use crate::wait::eventually;

const SAMPLES: usize = 100;
const MANY_ROUTES: usize = 5000;
const GOAL_MS: f64 = 30.0;
const GOAL_MIB: f64 = 40.0;
/// Between two samples, so that each is a change of its own.
const PAUSE: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const TIMEOUT: Duration = Duration::from_secs(60);

/// Fails if one request to an existing route fails.
pub(super) async fn measure(cluster: &IngressCluster, report: &mut Report) -> Result<()> {
    let client = cluster.masters.client(0)?;
    install_gateway(cluster, &client).await?;
    report.start_table(
        "From the request to create an HTTPRoute until it answers",
        &["routes", "p50 ms", "goal", "p99 ms", "RSS MiB", "goal"],
    );
    let mut created = 0;
    for total in [SAMPLES + 1, MANY_ROUTES] {
        let first_sample = total - SAMPLES;
        stream::iter(created..first_sample)
            .map(|number| create_route(&client, number))
            .buffered(16)
            .try_collect::<()>()
            .await?;
        eventually("the routes", || (created..first_sample).try_for_each(get))?;
        wait_for_statuses(&client, first_sample - 1).await?;
        let mut times = Vec::new();
        for number in first_sample..total {
            sleep(PAUSE);
            let start = Instant::now();
            create_route(&client, number).await?;
            while get(0).map(|()| get(number))?.is_err() {
                ensure!(start.elapsed() < TIMEOUT, "route {number} does not answer");
                sleep(POLL_INTERVAL);
            }
            times.push(as_millis(start.elapsed()));
        }
        created = total;
        let [p50, p99] = [50, 99].map(|percent| percentile(&mut times, percent));
        let memory = cluster.ingress.rss_mib()?;
        report.add_row([
            total.to_string(),
            format!("{p50:.0}"),
            goal_status(p50, GOAL_MS),
            format!("{p99:.0}"),
            format!("{memory:.1}"),
            goal_status(memory, GOAL_MIB),
        ]);
    }
    Ok(())
}

async fn install_gateway(cluster: &IngressCluster, client: &Client) -> Result<()> {
    for line in [
        "create -f config/crd/standard",
        "wait --for=condition=Established crd --all",
        "annotate -n kube-system service ingress ingress.xebec.io/gateway=default/bench",
    ] {
        let mut kubectl = Command::new(kubernetes_program("kubectl"));
        kubectl
            .current_dir(kubernetes_program("gateway-api"))
            .env("KUBECONFIG", cluster.masters.kubeconfig_path());
        run_to_completion(kubectl.args(line.split(' ')))?;
    }
    let spec =
        json!({"gatewayClassName": "xebec", "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}]});
    Ok(client.create((GATEWAY_GROUP, "gateways"), &object("Gateway", "bench", &spec)).await.map(drop)?)
}

async fn create_route(client: &Client, number: usize) -> Result<()> {
    let rules = json!([{"backendRefs": [{"name": "bench", "port": 80}]}]);
    let spec = json!({"parentRefs": [{"name": "bench"}], "hostnames": [format!("r{number}.example")], "rules": rules});
    Ok(client
        .create((GATEWAY_GROUP, "httproutes"), &object("HTTPRoute", &format!("r{number:05}"), &spec))
        .await
        .map(drop)?)
}

/// The leader writes them in the order of the names.
async fn wait_for_statuses(client: &Client, last: usize) -> Result<()> {
    let start = Instant::now();
    while !client
        .get((GATEWAY_GROUP, "httproutes"), "default", &format!("r{last:05}"))
        .await?
        .as_map()
        .contains_key("status")
    {
        ensure!(start.elapsed() < 5 * TIMEOUT, "route {last} has no status");
        sleep(PAUSE);
    }
    Ok(())
}

fn object(kind: &str, name: &str, spec: &Value) -> Object {
    let metadata = json!({"namespace": "default", "name": name});
    Object::from_typed(
        &json!({"apiVersion": format!("{GATEWAY_GROUP}/v1"), "kind": kind, "metadata": metadata, "spec": spec}),
    )
}

fn get(number: usize) -> Result<()> {
    let mut stream = TcpStream::connect(("127.0.0.1", HTTP_PORT))?;
    let mut answer = String::new();
    stream.write_all(
        format!("GET / HTTP/1.1\r\nHost: r{number}.example\r\nConnection: close\r\n\r\n").as_bytes(),
    )?;
    stream.read_to_string(&mut answer)?;
    ensure!(answer.starts_with("HTTP/1.1 200"), "route {number}: {answer}");
    Ok(())
}
