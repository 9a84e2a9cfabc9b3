//! The `process_*` metrics of Prometheus' client libraries.

use procfs::ProcResult;
use procfs::process::{LimitValue, Process};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;

/// Adds the present values.
pub fn register_process(registry: &mut Registry) {
    if let Err(error) = try_register(registry) {
        tracing::warn!(%error, "cannot read the process metrics from /proc");
    }
}

fn try_register(registry: &mut Registry) -> ProcResult<()> {
    let process = Process::myself()?;
    let stat = process.stat()?;
    let ticks = procfs::ticks_per_second();
    let cpu_seconds = (stat.utime + stat.stime) as f64 / ticks as f64;
    registry.register("process_cpu_seconds", "User and system CPU time", ConstCounter::new(cpu_seconds));
    let mut gauge =
        |name: &str, help: &str, value: u64| registry.register(name, help, ConstGauge::new(value));
    gauge("process_resident_memory_bytes", "Resident memory", stat.rss * procfs::page_size());
    gauge("process_virtual_memory_bytes", "Virtual memory", stat.vsize);
    gauge(
        "process_start_time_seconds",
        "Unix time of the start",
        procfs::boot_time_secs()? + stat.starttime / ticks,
    );
    gauge("process_open_fds", "Open file descriptors", process.fd_count()? as u64);
    if let LimitValue::Value(limit) = process.limits()?.max_open_files.soft_limit {
        gauge("process_max_fds", "The limit of open file descriptors", limit);
    }
    Ok(())
}
