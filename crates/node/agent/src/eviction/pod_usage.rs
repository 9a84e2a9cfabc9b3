//! Measures how much pods use of a resource. The disk usage takes a walk over all files, so it is measured
//! only before an eviction, and for pods with a limit.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::task::spawn_blocking;
use xebec_apimachinery::object::Object;
use xebec_runtime::{DiskUsage, LayerUsage, Runtime, RuntimeError, disk_usage};

use super::victim::PodUsage;
use crate::config::eviction_signal::StarvedResource;
use crate::container_run::parse_run_id;
use crate::data_dir::DataDir;
use crate::pod::model::BoundPod;
use crate::pod::volumes;

/// Usage by pod UID.
type UsageByPod = BTreeMap<String, PodUsage>;

/// Measures the usage of these pods.
///
/// # Errors
/// The runtime does not answer.
pub(super) async fn measure_pods(
    runtime: &dyn Runtime,
    data_dir: &DataDir,
    resource: StarvedResource,
    pods: &[Arc<Object>],
) -> Result<UsageByPod, RuntimeError> {
    match resource {
        StarvedResource::Memory => measure_memory(runtime).await,
        StarvedResource::Pids => {
            let pods = runtime.pod_usage().await?.into_iter();
            Ok(pods
                .map(|pod| (pod.pod_uid, PodUsage { total: pod.processes, ..PodUsage::default() }))
                .collect())
        }
        StarvedResource::EphemeralStorage => measure_disk(runtime, data_dir, pods, |used| used.bytes).await,
        StarvedResource::Inodes => measure_disk(runtime, data_dir, pods, |used| used.inodes).await,
    }
}

async fn measure_memory(runtime: &dyn Runtime) -> Result<UsageByPod, RuntimeError> {
    let pods = runtime.pod_usage().await?.into_iter();
    let mut by_pod: UsageByPod = pods
        .map(|pod| (pod.pod_uid, PodUsage { total: pod.working_set_bytes, ..PodUsage::default() }))
        .collect();
    for container in runtime.usage().await? {
        if let (Some(usage), Some((name, _))) =
            (by_pod.get_mut(&container.pod_uid), parse_run_id(&container.id))
        {
            usage.containers.insert(name.to_owned(), container.usage.working_set_bytes);
        }
    }
    Ok(by_pod)
}

async fn measure_disk(
    runtime: &dyn Runtime,
    data_dir: &DataDir,
    pods: &[Arc<Object>],
    amount: fn(DiskUsage) -> u64,
) -> Result<UsageByPod, RuntimeError> {
    let mut by_pod = UsageByPod::new();
    for bound in pods.iter().filter_map(BoundPod::parse) {
        let layers = runtime.pod_layer_usage(bound.object.uid()).await?;
        by_pod.insert(bound.object.uid().to_owned(), pod_disk_usage(data_dir, &bound, &layers, amount).await);
    }
    Ok(by_pod)
}

/// What the volumes of a pod take of the disk. They are removed soon after its end, unlike its logs.
pub(super) async fn measure_volumes(
    data_dir: &DataDir,
    pod: &Arc<Object>,
    resource: StarvedResource,
) -> PodUsage {
    let folders =
        BoundPod::parse(pod).map(|bound| volumes::disk_folders(data_dir, &bound)).unwrap_or_default();
    let measure = move || folders.iter().map(|folder| disk_usage(folder)).sum::<DiskUsage>();
    let used = spawn_blocking(measure).await.unwrap_or_default();
    let total = if matches!(resource, StarvedResource::Inodes) { used.inodes } else { used.bytes };
    PodUsage { total, ..PodUsage::default() }
}

/// A pod's volumes on the disk, its logs, and these writable layers of its containers.
pub(super) async fn pod_disk_usage(
    data_dir: &DataDir,
    bound: &BoundPod,
    layers: &[LayerUsage],
    amount: fn(DiskUsage) -> u64,
) -> PodUsage {
    let volumes = volumes::disk_folders(data_dir, bound);
    let logs = data_dir.pod_logs(bound.object.uid());
    // A failed walk counts as no usage.
    let (volumes, logs) = spawn_blocking(move || measure_folders(&volumes, &logs)).await.unwrap_or_default();
    let mut usage = PodUsage { total: amount(volumes), ..PodUsage::default() };
    for (container, used) in logs {
        add_container_usage(&mut usage, &container, amount(used));
    }
    for layer in layers {
        if let Some((container, _)) = parse_run_id(&layer.id) {
            add_container_usage(&mut usage, container, amount(layer.disk));
        }
    }
    usage
}

fn add_container_usage(usage: &mut PodUsage, container: &str, used: u64) {
    usage.total += used;
    *usage.containers.entry(container.to_owned()).or_default() += used;
}

/// The usage of all volumes together, and of each container's logs.
fn measure_folders(volumes: &[PathBuf], logs: &Path) -> (DiskUsage, Vec<(String, DiskUsage)>) {
    let total = volumes.iter().map(|volume| disk_usage(volume)).sum();
    let folders = std::fs::read_dir(logs).into_iter().flatten().flatten();
    let logs =
        folders.map(|folder| (folder.file_name().to_string_lossy().into_owned(), disk_usage(&folder.path())));
    (total, logs.collect())
}
