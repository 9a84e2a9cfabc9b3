//! Pulling and unpacking an image from a registry on loopback into an empty store, beside containerd. CPU time
//! counts the client and the daemon, not the registry.

mod fixture;

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;
use xebec_tests::registry::{Registry, RegistryOptions};

use self::fixture::ImageShape;
use crate::BenchOptions;
use crate::process::{ChildProcess, exited_children_cpu_time, run_to_completion, time_command};
use crate::report::Report;
use crate::stats::{as_millis, median_by};
use crate::wait::eventually;

const GOAL_RATIO: f64 = 0.7;

const IMAGES: [(&str, ImageShape); 2] = [
    ("1 layer of 512 MiB", ImageShape { layers: 1, files_per_layer: 512, file_bytes: 1 << 20 }),
    ("50 layers of 200 files", ImageShape { layers: 50, files_per_layer: 200, file_bytes: 8 << 10 }),
];

struct PullCost {
    elapsed: Duration,
    cpu: Duration,
}

/// Runs the benchmark and adds its table to the report.
pub(crate) fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table("Pull and unpack", &["what", "xebec", "containerd", "xebec ÷ containerd (goal)", ""]);
    for (title, shape) in IMAGES {
        let registry = Registry::start(Ipv4Addr::LOCALHOST.into(), RegistryOptions::default())?;
        let image = fixture::push(&registry, &shape, &options.xebec)?;
        let mut xebec = Vec::new();
        let mut containerd = Vec::new();
        for _ in 0..options.rounds {
            xebec.push(pull_with_xebec(&options.xebec, &image)?);
            containerd.push(pull_with_containerd(&image)?);
        }
        let mut add_row = |unit: &str, metric: fn(&PullCost) -> f64| {
            let own = median_by(&xebec, metric);
            let peer = median_by(&containerd, metric);
            report.add_cost_row(format!("{title}, {unit}"), own, peer, GOAL_RATIO);
        };
        add_row("ms", |cost| as_millis(cost.elapsed));
        add_row("CPU ms", |cost| as_millis(cost.cpu));
    }
    Ok(())
}

fn pull_with_xebec(xebec: &Path, image: &str) -> Result<PullCost> {
    let dir = TempDir::with_prefix("xebec-bench-images-")?;
    measure_pull(Command::new(xebec).args(["image", "pull", image, "--data-dir"]).arg(dir.path()))
}

fn pull_with_containerd(image: &str) -> Result<PullCost> {
    let dir = TempDir::with_prefix("xebec-bench-containerd-")?;
    let [root, state, socket, config, log] =
        ["root", "state", "socket", "config.toml", "log"].map(|name| dir.path().join(name));
    // These plugins would write outside the folder.
    let disabled = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"];
    let settings = format!(
        "version = 2\nroot = {root:?}\nstate = {state:?}\ndisabled_plugins = {disabled:?}\n\
         [grpc]\naddress = {socket:?}\n"
    );
    fs::write(&config, settings)?;
    let mut daemon = ChildProcess::start(Command::new("containerd").arg("--config").arg(config), &log)
        .context("install the package containerd")?;
    let ctr = |args: &[&str]| {
        let mut command = Command::new("ctr");
        command.arg("--address").arg(&socket).args(args);
        command
    };
    eventually("containerd", || run_to_completion(&mut ctr(&["version"])))?;
    let cpu_before = exited_children_cpu_time() + daemon.cpu_time();
    let client = measure_pull(&mut ctr(&["image", "pull", "--plain-http", image]))?;
    // Once the daemon has exited, its time counts together with that of its decompressors.
    daemon.kill();
    Ok(PullCost { cpu: exited_children_cpu_time().saturating_sub(cpu_before), ..client })
}

fn measure_pull(command: &mut Command) -> Result<PullCost> {
    let cpu_before = exited_children_cpu_time();
    let elapsed = time_command(command)?;
    Ok(PullCost { elapsed, cpu: exited_children_cpu_time() - cpu_before })
}
