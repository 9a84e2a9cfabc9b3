//! `xctl ui` with 5,000 pods in headless Chromium, beside `xctl get pods -A`.

use std::fs;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};
use xebec_json::{Value, json};
use xebec_tests::browser::HeadlessBrowser;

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
/// This measures the page, so a simulated node that is late must not lose its pods.
const PATIENT_CLUSTER: &str = "[cluster]\nnode_timeout_seconds = 120\neviction_timeout_seconds = 300\n";
const IS_LOADED: &str = "document.querySelector('main[aria-busy=false]')";
/// The views after the overview, which the link itself opens.
const VIEWS: [(&str, &str); 5] = [
    ("map", "/map"),
    ("pods", "/list?kind=pods"),
    ("pods, filtered", "/list?kind=pods&q=web-49"),
    ("search", "/search?q=web-49"),
    ("a Deployment", "/object?kind=deployments&ns=default&name=web-7"),
];

/// Runs the benchmark and adds its table to the report.
pub(crate) async fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    Command::new("chromedriver").arg("--version").output().context("install the package chromium-driver")?;
    let masters = MasterGroup::boot_with(&options.xebec, 1, PATIENT_CLUSTER).await?;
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
    let (server, link) = start_server(&mut xctl("ui --no-browser"), &masters)?;
    let browser = HeadlessBrowser::open(&link);
    let first_overview = await_frame(&browser, IS_LOADED)?;
    let load = |url| {
        browser.visit(url);
        await_frame(&browser, IS_LOADED)
    };

    report.start_table(
        &format!("xctl ui with {} pods; xctl get pods -A takes {peer:.0} ms", DEPLOYMENTS * REPLICAS),
        &["view", "first, ms", "again, ms", "ratio"],
    );
    let mut add_view = |name: &str, url, first: f64| {
        let again = median(&mut (0..rounds).map(|_| load(url)).collect::<Result<Vec<_>>>()?);
        report.add_row([
            name.to_owned(),
            format!("{first:.0}"),
            format!("{again:.0}"),
            format!("{:.1}", peer / again),
        ]);
        anyhow::Ok(())
    };
    add_view("overview", "/", first_overview)?;
    for (name, url) in VIEWS {
        add_view(name, url, load(url)?)?;
    }
    load("/map")?;
    let delay = time(rounds, |round| {
        let replicas = REPLICAS + 1 + round as usize;
        run(&format!("scale deployment/web-0 --replicas {replicas}"))?;
        await_frame(&browser, &format!("document.body.textContent.includes(' of {replicas} ready')"))
    })?;
    report.add_row([
        "from `scale` to the new pod on the map".to_owned(),
        String::new(),
        format!("{delay:.0}"),
    ]);
    report.add_row([format!("resident memory: {:.0} MiB", server.rss_mib()?)]);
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

/// Returns `xctl ui` and its link.
fn start_server(command: &mut Command, masters: &MasterGroup) -> Result<(ChildProcess, String)> {
    let log = masters.path(0, "ui");
    let process = ChildProcess::start(command, &log)?;
    let link = || anyhow::Ok(fs::read_to_string(&log)?.lines().nth(1).context("no link")?.to_owned());
    eventually("xctl ui", || link().map(drop))?;
    Ok((process, link()?))
}

/// Waits until the browser has drawn a frame in which the condition holds. Returns the milliseconds since it
/// began to load the page: an upper bound, as the first look waits for WebDriver.
fn await_frame(browser: &HeadlessBrowser, condition: &str) -> Result<f64> {
    let frame = "await new Promise(requestAnimationFrame)";
    let script = format!(
        "(async () => {{ do {frame}; while (!({condition})); {frame}; return performance.now() }})()"
    );
    browser.evaluate(&script).as_f64().context("the browser has named no time")
}

fn deployment(number: usize) -> Value {
    let name = format!("web-{number}");
    let labels = json!({"app": format!("web-{number}")});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name, "namespace": "default"},
        "spec": {"replicas": REPLICAS, "selector": {"matchLabels": labels},
            "template": {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "web", "image": IMAGE}]}}}})
}

fn service(number: usize) -> Value {
    let name = format!("web-{number}");
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "default"},
        "spec": {"selector": {"app": name}, "ports": [{"port": 80}]}})
}
