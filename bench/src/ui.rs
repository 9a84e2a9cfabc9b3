//! `xctl ui` with 5,000 pods, beside `xctl get pods -A`. It times the HTML at the WebSocket, without a browser.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{self, ClientRequestBuilder, Message, WebSocket};
use xebec_tests::curl::curl;

use crate::BenchOptions;
use crate::hollow::{HollowNodes, NodeKind};
use crate::masters::MasterGroup;
use crate::node::IMAGE;
use crate::objects::create_many;
use crate::process::ChildProcess;
use crate::report::Report;
use crate::stats::{as_millis, median};
use crate::wait::eventually;

const NODES: usize = 60;
const DEPLOYMENTS: usize = 500;
const REPLICAS: usize = 10;
const LOADED: &str = r#"aria-busy="false""#;
const TIMEOUT: Duration = Duration::from_secs(60);
const VIEWS: [(&str, &str); 6] = [
    ("overview", "/"),
    ("map", "/map"),
    ("pods", "/list?kind=pods"),
    ("pods, filtered", "/list?kind=pods&q=web-49"),
    ("search", "/search?q=web-49"),
    ("a Deployment", "/object?kind=deployments&ns=default&name=web-7"),
];

struct PageClient {
    origin: String,
    key: String,
    process: ChildProcess,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    let masters = MasterGroup::boot(&options.xebec, 1).await?;
    let _nodes = HollowNodes::join(options, &masters, NODES, NodeKind::Simulated).await?;
    create_many(&masters.client(0)?, DEPLOYMENTS, deployment).await?;
    create_many(&masters.client(0)?, DEPLOYMENTS, service).await?;
    let xctl = |words: &str| {
        let mut command = Command::new(&options.xebec);
        command.arg("ctl").arg("--kubeconfig").arg(masters.kubeconfig_path()).args(words.split(' '));
        command
    };
    let run = |words: &str| {
        let output = xctl(words).output()?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        Ok(())
    };
    run("wait deployments --all --for jsonpath={.status.readyReplicas}=10 --timeout 5m")?;
    let rounds = options.rounds;
    let peer = time(rounds, |_| run("get pods -A"))?;
    let page = PageClient::start(&mut xctl("ui --no-browser"), &masters)?;

    report.start_table(
        &format!("xctl ui with {} pods; xctl get pods -A takes {peer:.0} ms", DEPLOYMENTS * REPLICAS),
        &["view", "first, ms", "again, ms", "ratio"],
    );
    for (name, url) in VIEWS {
        let [first, again] = [time(1, |_| page.open(url))?, time(rounds, |_| page.open(url))?];
        report.add_row([
            name.to_owned(),
            format!("{first:.0}"),
            format!("{again:.0}"),
            format!("{:.1}", peer / again),
        ]);
    }
    let mut map = page.open("/map")?;
    let delay = time(rounds, |round| {
        let replicas = REPLICAS + 1 + round as usize;
        run(&format!("scale deployment/web-0 --replicas {replicas}"))?;
        read_until(&mut map, &format!(" of {replicas} ready"))
    })?;
    report.add_row([
        "from `scale` to the new pod on the map".to_owned(),
        String::new(),
        format!("{delay:.0}"),
    ]);
    report.add_row([format!("resident memory: {:.0} MiB", page.process.rss_mib()?)]);
    Ok(())
}

/// The median, in milliseconds.
fn time<T>(rounds: u32, mut work: impl FnMut(u32) -> Result<T>) -> Result<f64> {
    let once = |round| {
        let start = Instant::now();
        work(round).map(|_| as_millis(start.elapsed()))
    };
    Ok(median(&mut (0..rounds).map(once).collect::<Result<Vec<_>>>()?))
}

impl PageClient {
    fn start(command: &mut Command, masters: &MasterGroup) -> Result<Self> {
        let log = masters.path(0, "ui");
        let process = ChildProcess::start(command, &log)?;
        let link = || anyhow::Ok(fs::read_to_string(&log)?.lines().nth(1).context("no link")?.to_owned());
        eventually("xctl ui", || link().map(drop))?;
        let link = link()?;
        let (origin, token) = link.split_once("/#token=").context("no token")?;
        let key = curl(&["-H", &format!("Origin: {origin}"), "-d", token, &format!("{origin}/key")])?;
        Ok(Self { origin: origin.to_owned(), key, process })
    }

    /// Returns once the view is complete.
    fn open(&self, url: &str) -> Result<WebSocket<TcpStream>> {
        let address = self.origin.trim_start_matches("http://");
        let request = ClientRequestBuilder::new(format!("ws://{address}/live").parse()?)
            .with_header("Origin", &self.origin);
        let stream = TcpStream::connect(address)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        let (mut socket, _) = tungstenite::client(request, stream)?;
        socket.send(Message::text(json!({"key": self.key, "url": url}).to_string()))?;
        read_until(&mut socket, LOADED).with_context(|| url.to_owned())?;
        Ok(socket)
    }
}

fn read_until(socket: &mut WebSocket<TcpStream>, text: &str) -> Result<()> {
    let start = Instant::now();
    while !socket.read()?.to_text()?.contains(text) {
        ensure!(start.elapsed() < TIMEOUT, "the page never had {text}");
    }
    Ok(())
}

fn deployment(number: usize) -> Value {
    let (name, labels) = (format!("web-{number}"), json!({"app": format!("web-{number}")}));
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": REPLICAS, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": IMAGE}]}}}})
}

fn service(number: usize) -> Value {
    let name = format!("web-{number}");
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "default"},
        "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}})
}
