//! Simulated hosts. Each is a network namespace that disappears with the benchmark's sandbox.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::sync::OnceLock;

use anyhow::{Context, Result, ensure};
use nix::sched::{CloneFlags, setns};

/// Creates hosts with only a loopback interface. They replace those of an earlier round.
pub(crate) fn create(hosts: &[&str]) -> Result<()> {
    static MOUNTED: OnceLock<()> = OnceLock::new();
    if MOUNTED.get().is_none() {
        std::fs::create_dir_all("/run/netns")?;
        run("mount -t tmpfs none /run/netns")?;
        let _ = MOUNTED.set(());
    }
    for host in hosts {
        if Path::new("/run/netns").join(host).exists() {
            // The kernel would remove its link to the masters only some time after the host. It may have none.
            Command::new("ip").args(["link", "delete", host]).output()?;
            run(&format!("ip netns delete {host}"))?;
        }
        run(&format!("ip netns add {host}"))?;
        run(&format!("ip -n {host} link set lo up"))?;
    }
    Ok(())
}

/// Gives a host an `eth0` with this address, in the network of the masters.
pub(crate) fn connect_to_masters(host: &str, address: &str) -> Result<()> {
    run(&format!("ip link add {host} type veth peer name eth0 netns {host}"))?;
    run(&format!("ip link set {host} master eth0 up"))?;
    run(&format!("ip -n {host} addr add {address}/24 dev eth0"))?;
    run(&format!("ip -n {host} link set eth0 up"))
}

/// Builds a command that runs `program` on a host.
pub(crate) fn command(host: &str, program: impl AsRef<Path>) -> Command {
    let mut command = Command::new("ip");
    command.args(["netns", "exec", host]).arg(program.as_ref());
    command
}

/// Runs `work` on a new thread in the host's network namespace.
pub(crate) fn run_on<T: Send>(host: &str, work: impl FnOnce() -> T + Send) -> Result<T> {
    std::thread::scope(|scope| {
        let worker = scope.spawn(|| {
            enter(host)?;
            Ok(work())
        });
        worker.join().map_err(|_| anyhow::anyhow!("a thread on {host} panicked"))?
    })
}

/// Moves this thread to a host.
pub(crate) fn enter(host: &str) -> Result<()> {
    let namespace =
        File::open(format!("/run/netns/{host}")).with_context(|| format!("cannot enter host {host}"))?;
    Ok(setns(namespace, CloneFlags::CLONE_NEWNET)?)
}

/// Runs a command line, which is split at spaces.
pub(crate) fn run(line: &str) -> Result<()> {
    let mut words = line.split(' ');
    let status = Command::new(words.next().unwrap_or_default()).args(words).status();
    ensure!(status.with_context(|| format!("cannot run `{line}`"))?.success(), "`{line}` failed");
    Ok(())
}
