//! PostgreSQL in a pod, with the tables of pgbench.

use std::time::Duration;

use anyhow::{Context as _, Result};
use xebec_json::json;
use xebec_tests::postgres;

use super::cluster::VolumeCluster;
use crate::objects::create;
use crate::process::ChildProcess;

/// What one unit of pgbench's scale takes.
const MIB_PER_SCALE: u32 = 15;
/// A load writes for so long before anything is measured beside it.
const WARM_UP: Duration = Duration::from_secs(5);

pub(super) struct BenchDatabase<'a> {
    cluster: &'a VolumeCluster,
    pub(super) pod: String,
    pub(super) claim: String,
}

impl<'a> BenchDatabase<'a> {
    pub(super) async fn create(cluster: &'a VolumeCluster, class: &str, size_mib: u32) -> Result<Self> {
        let archive = cluster.dir.path().join("postgres.tar");
        if !archive.exists() {
            postgres::pack_image(&cluster.xebec, &archive);
            cluster.xctl(&format!("image push {}", archive.display()))?;
        }
        // The WAL takes up to a gigabyte.
        let mut set = postgres::stateful_set(class, class, &format!("{}Mi", 2 * size_mib + 1536));
        set["spec"]["volumeClaimTemplates"][0]["metadata"]["annotations"] =
            json!({"xebec.io/backup": "false"});
        create(&cluster.client, &set).await?;
        let database = Self { cluster, pod: format!("{class}-0"), claim: format!("data-{class}-0") };
        database.wait_until_ready()?;
        cluster
            .xctl(&database.pgbench(&format!("--initialize --scale {}", size_mib.div_ceil(MIB_PER_SCALE))))?;
        cluster.xctl(&format!("exec {} -- psql -U postgres -c checkpoint", database.pod))?;
        Ok(database)
    }

    /// Four clients write as fast as they can, until the pod ends.
    pub(super) fn start_load(&self) -> Result<ChildProcess> {
        self.wait_until_ready()?;
        let mut command = self.cluster.command(&self.pgbench("--client 4 --time 3600"));
        let load = ChildProcess::start(&mut command, &self.cluster.dir.path().join("pgbench.log"))?;
        std::thread::sleep(WARM_UP);
        Ok(load)
    }

    pub(super) fn commits_per_second(&self, clients: u32, seconds: u64) -> Result<f64> {
        let output = self.cluster.xctl(&self.pgbench(&format!("--client {clients} --time {seconds}")))?;
        let rate = output.lines().find_map(|line| line.strip_prefix("tps = ")?.split(' ').next());
        Ok(rate.with_context(|| format!("pgbench has printed {output}"))?.parse()?)
    }

    fn wait_until_ready(&self) -> Result<()> {
        self.cluster.await_xctl(&format!("exec {} -- pg_isready", self.pod)).map(drop)
    }

    fn pgbench(&self, options: &str) -> String {
        format!("exec {} -- pgbench -U postgres {options} postgres", self.pod)
    }
}
