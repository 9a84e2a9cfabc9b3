//! `/metrics/cadvisor`: the series of cAdvisor that the usual dashboards read.

use procfs::net::DeviceStatus;
use procfs::process::Process;
use xebec_metrics::{Labels, MetricsPage, labels};
use xebec_runtime::DiskIo;

use super::container_sample::{ContainerMetric, ContainerSample, RESOURCE_METRICS};
use crate::node::meminfo;

const POD_INTERFACE: &str = "eth0";

const DETAIL_METRICS: [ContainerMetric; 5] = [
    ("container_memory_usage_bytes", "All memory", |it| it.details.memory_bytes as f64),
    ("container_memory_rss", "Anonymous memory", |it| it.details.rss_bytes as f64),
    ("container_memory_cache", "File cache", |it| it.details.cache_bytes as f64),
    ("container_cpu_cfs_periods_total", "Periods of the CPU limit", |it| it.details.cpu_periods as f64),
    ("container_cpu_cfs_throttled_periods_total", "Periods at the limit", |it| {
        it.details.throttled_periods as f64
    }),
];

type NetworkMetric = (&'static str, fn(&DeviceStatus) -> u64);

const NETWORK_METRICS: [NetworkMetric; 8] = [
    ("container_network_receive_bytes_total", |it| it.recv_bytes),
    ("container_network_receive_packets_total", |it| it.recv_packets),
    ("container_network_receive_packets_dropped_total", |it| it.recv_drop),
    ("container_network_receive_errors_total", |it| it.recv_errs),
    ("container_network_transmit_bytes_total", |it| it.sent_bytes),
    ("container_network_transmit_packets_total", |it| it.sent_packets),
    ("container_network_transmit_packets_dropped_total", |it| it.sent_drop),
    ("container_network_transmit_errors_total", |it| it.sent_errs),
];

type DiskMetric = (&'static str, fn(&DiskIo) -> u64);

const DISK_METRICS: [DiskMetric; 4] = [
    ("container_fs_reads_total", |it| it.reads),
    ("container_fs_writes_total", |it| it.writes),
    ("container_fs_reads_bytes_total", |it| it.read_bytes),
    ("container_fs_writes_bytes_total", |it| it.written_bytes),
];

pub(super) fn page(containers: &[ContainerSample<'_>]) -> MetricsPage {
    let mut page = MetricsPage::default();
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let memory = meminfo::field_bytes(&meminfo::read(), "MemTotal").unwrap_or_default();
    page.number("machine_cpu_cores", "Logical CPUs", cores as f64);
    page.number("machine_memory_bytes", "Installed memory", memory as f64);
    for (name, help, value) in RESOURCE_METRICS.into_iter().chain(DETAIL_METRICS) {
        page.numbers(name, help, containers.iter().map(|sample| (container_labels(sample), value(sample))));
    }
    for (name, value) in DISK_METRICS {
        let series = containers.iter().flat_map(|sample| {
            sample.details.disks.iter().map(move |(device, io)| {
                ([container_labels(sample), labels(&[("device", device)])].concat(), value(io) as f64)
            })
        });
        page.numbers(name, "The use of a disk", series);
    }
    let pods = containers.chunk_by(|a, b| (&a.pod.namespace, &a.pod.name) == (&b.pod.namespace, &b.pod.name));
    let interfaces: Vec<_> = pods.filter_map(|pod| pod.iter().find_map(read_interface)).collect();
    for (name, value) in NETWORK_METRICS {
        let series = interfaces.iter().map(|(labels, device)| (labels.clone(), value(device) as f64));
        page.numbers(name, "Traffic of a pod", series);
    }
    page
}

/// Dashboards select containers by `image!=""` or `name!=""`.
fn container_labels(sample: &ContainerSample<'_>) -> Labels {
    let name = format!("{}/{}", sample.pod.pod_uid, sample.run.id);
    [sample.labels(), labels(&[("image", &sample.run.image), ("name", &name)])].concat()
}

/// The counters of a container's pod. A pod in the host's network has none of its own.
fn read_interface(sample: &ContainerSample<'_>) -> Option<(Labels, DeviceStatus)> {
    let pod = Some(sample.pod).filter(|pod| !pod.ips.is_empty())?;
    let device =
        Process::new(sample.run.pid.try_into().ok()?).ok()?.dev_status().ok()?.remove(POD_INTERFACE)?;
    Some((labels(&[("interface", POD_INTERFACE), ("namespace", &pod.namespace), ("pod", &pod.name)]), device))
}
