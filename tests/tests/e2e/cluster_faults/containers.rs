//! The containers that really run, read from `/proc`. The API may be down, or wrong.

use std::fs;
use std::net::Ipv4Addr;

use nix::unistd::Pid;

use super::host::{HostName, NODES};

/// The workloads whose pods run until somebody ends them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObservedWorkload {
    Web,
    Database,
    Stranger,
    Proxy,
    Dns,
    Ingress,
}

impl ObservedWorkload {
    pub(crate) fn belongs_to_shop(self) -> bool {
        matches!(self, Self::Web | Self::Database | Self::Stranger)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct RunningContainer {
    pub(crate) workload: ObservedWorkload,
    pub(crate) pod_name: String,
    pub(crate) node: HostName,
    pub(crate) pid: Pid,
    pub(crate) shim: Pid,
    /// Only the database tells it.
    pub(crate) address: Option<Ipv4Addr>,
}

impl RunningContainer {
    pub(crate) fn list() -> Vec<Self> {
        let entries = fs::read_dir("/proc").expect("/proc is readable");
        entries.filter_map(|entry| Self::from_pid(entry.ok()?.file_name().to_str()?.parse().ok()?)).collect()
    }

    /// `None` unless the process is the first of a workload's container.
    fn from_pid(pid: i32) -> Option<Self> {
        let read = |file: &str| fs::read_to_string(format!("/proc/{pid}/{file}")).ok();
        let status = read("status")?;
        let status_field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name));
        if !status_field("NSpid:")?.ends_with("\t1") {
            return None;
        }
        let environment = read("environ")?;
        let variable = |name: &str| environment.split('\0').find_map(|entry| entry.strip_prefix(name));
        let pod_name = variable("HOSTNAME=")?.to_owned();
        let workload = match read("cmdline")?.split('\0').collect::<Vec<_>>()[..] {
            ["/xebec", "proxy", ..] => ObservedWorkload::Proxy,
            ["/xebec", "dns", ..] => ObservedWorkload::Dns,
            ["/xebec", "ingress", ..] => ObservedWorkload::Ingress,
            _ if pod_name.starts_with("web-") => ObservedWorkload::Web,
            _ if pod_name.starts_with("db-") => ObservedWorkload::Database,
            _ if pod_name.starts_with("stranger-") => ObservedWorkload::Stranger,
            _ => return None,
        };
        let cgroups = read("cgroup")?;
        Some(Self {
            workload,
            pod_name,
            node: NODES.into_iter().find(|node| cgroups.contains(&format!("/xebec/{node}/")))?,
            pid: Pid::from_raw(pid),
            shim: Pid::from_raw(status_field("PPid:")?.trim().parse().ok()?),
            address: variable("DATABASE_IP=").and_then(|text| text.parse().ok()),
        })
    }

    /// The path of its network namespace.
    pub(crate) fn network(&self) -> String {
        format!("/proc/{}/ns/net", self.pid)
    }
}
