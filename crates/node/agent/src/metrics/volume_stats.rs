//! How full the file systems of mounted claims are. A share whose server is down is left out, and blocks only one
//! thread however often it is asked for.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared, join_all};
use serde::Serialize;
use xebec_client::Cache;
use xebec_metrics::{MetricsPage, labels};
use xebec_model::storage::claim_name;
use xebec_model::{pod, volume};

use crate::pod::volumes::ExternalVolumes;

const TIMEOUT: Duration = Duration::from_secs(2);

type VolumeMetric = (&'static str, fn(FileSystemStats) -> u64);

const METRICS: [VolumeMetric; 6] = [
    ("kubelet_volume_stats_capacity_bytes", |it| it.capacity_bytes),
    ("kubelet_volume_stats_available_bytes", |it| it.available_bytes),
    ("kubelet_volume_stats_used_bytes", |it| it.used_bytes),
    ("kubelet_volume_stats_inodes", |it| it.inodes),
    ("kubelet_volume_stats_inodes_free", |it| it.inodes_free),
    ("kubelet_volume_stats_inodes_used", |it| it.inodes_used),
];

/// It serializes as in the kubelet's summary.
#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FileSystemStats {
    capacity_bytes: u64,
    available_bytes: u64,
    used_bytes: u64,
    inodes: u64,
    inodes_free: u64,
    inodes_used: u64,
}

impl FileSystemStats {
    pub(super) fn read(path: &Path) -> Option<Self> {
        let found = nix::sys::statvfs::statvfs(path).ok()?;
        let bytes = |blocks: u64| blocks.saturating_mul(found.fragment_size());
        Some(Self {
            capacity_bytes: bytes(found.blocks()),
            available_bytes: bytes(found.blocks_available()),
            used_bytes: bytes(found.blocks().saturating_sub(found.blocks_free())),
            inodes: found.files(),
            inodes_free: found.files_free(),
            inodes_used: found.files().saturating_sub(found.files_free()),
        })
    }
}

/// One claim of one pod.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct VolumeSample {
    #[serde(skip)]
    pub(super) pod_uid: String,
    name: String,
    pvc_ref: ClaimReference,
    #[serde(flatten)]
    stats: FileSystemStats,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Serialize)]
struct ClaimReference {
    namespace: String,
    name: String,
}

type Measurement = Shared<BoxFuture<'static, Option<FileSystemStats>>>;

pub(crate) struct VolumeMeter {
    pods: Arc<Cache>,
    volumes: Arc<ExternalVolumes>,
    running: Mutex<HashMap<PathBuf, Measurement>>,
}

impl VolumeMeter {
    pub(crate) fn new(pods: Arc<Cache>, volumes: Arc<ExternalVolumes>) -> Self {
        Self { pods, volumes, running: Mutex::default() }
    }

    pub(super) async fn sample(&self) -> Vec<VolumeSample> {
        let mut samples = Vec::new();
        for pod in self.pods.list() {
            for (volume, claim) in
                pod::spec::VOLUMES.get(&pod).filter_map(|it| Some((it, claim_name(&pod, it)?)))
            {
                let pod_uid = pod.uid().to_owned();
                let name = volume::NAME.get(volume).to_owned();
                let Some(path) = self.volumes.mounted_folder(&pod_uid, &name) else { continue };
                let pvc_ref = ClaimReference { namespace: pod.namespace().to_owned(), name: claim };
                let measured = tokio::time::timeout(TIMEOUT, self.measure(path));
                samples.push(async {
                    Some(VolumeSample { pod_uid, name, pvc_ref, stats: measured.await.ok()?? })
                });
            }
        }
        join_all(samples).await.into_iter().flatten().collect()
    }

    fn measure(&self, path: PathBuf) -> Measurement {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        running.retain(|_, measurement| measurement.clone().now_or_never().is_none());
        let entry = running.entry(path.clone());
        let start = || tokio::task::spawn_blocking(move || FileSystemStats::read(&path));
        entry.or_insert_with(|| start().map(Result::unwrap_or_default).boxed().shared()).clone()
    }
}

/// A claim that several pods share has one series.
pub(super) fn add_to_page(page: &mut MetricsPage, samples: &[VolumeSample]) {
    let claims = BTreeMap::from_iter(samples.iter().map(|sample| (&sample.pvc_ref, sample.stats)));
    for (name, value) in METRICS {
        let series = claims.iter().map(|(claim, stats)| {
            (
                labels(&[("namespace", &claim.namespace), ("persistentvolumeclaim", &claim.name)]),
                value(*stats) as f64,
            )
        });
        page.numbers(name, "The file system of a claim", series);
    }
}
