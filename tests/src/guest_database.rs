//! PostgreSQL in a [guest](crate::guest_cluster), with the tables of pgbench. Its clients run on this host.

use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use xebec_json::json;
use xebec_model::pod;

use crate::api_reader::ApiReader;
use crate::guest_cluster::{GUEST_TIMEOUT, GuestCluster};
use crate::postgres;
use crate::waiting::eventually;

const PASSWORD: &str = "three-masts";
/// So a client notices within seconds that its host has lost its power.
const TIMEOUTS: &str =
    "connect_timeout=10 keepalives_idle=2 keepalives_interval=1 keepalives_count=3 tcp_user_timeout=5000";
/// Its log then fits into a small volume.
const SETTINGS: [&str; 4] =
    ["max_wal_size = '32MB'", "min_wal_size = '32MB'", "autovacuum = off", "shared_buffers = '32MB'"];

/// A StatefulSet in the namespace `default`, on the network of its host.
pub struct GuestDatabase {
    name: String,
    port: u16,
    api: ApiReader,
}

/// What one run of pgbench has done.
#[derive(Clone, Copy, Debug)]
pub struct PgbenchRun {
    /// Each has added a row to `pgbench_history`.
    pub confirmed_commits: u64,
    /// 0 if the run has broken off before its first one.
    pub commits_per_second: f64,
}

impl GuestDatabase {
    /// Creates it with the claim `data-NAME-0`, which it gets from `class` unless that exists. It takes `port` on its host.
    #[must_use]
    pub fn start(cluster: &GuestCluster, name: &str, class: &str, port: u16) -> Self {
        let mut set = postgres::stateful_set(name, class, "192Mi");
        let pod = &mut set["spec"]["template"]["spec"];
        pod["hostNetwork"] = true.into();
        pod["containers"][0]["env"] = json!([{"name": "POSTGRES_PASSWORD", "value": PASSWORD}, {"name": "PGPORT", "value": port.to_string()}]);
        cluster.apply(&set.to_string());
        Self { name: name.to_owned(), port, api: cluster.masters.xctl().reader() }
    }

    /// Waits for the server, and creates the tables.
    ///
    /// # Panics
    /// If that fails.
    pub fn fill(&self, cluster: &GuestCluster) {
        eventually("the database", GUEST_TIMEOUT, || self.query("select 1"));
        for setting in SETTINGS {
            self.query(&format!("alter system set {setting}")).expect("it is set");
        }
        self.query("select pg_reload_conf()").expect("it reloads");
        self.run("pgbench", &["--initialize", "--init-steps=dtGp", "--quiet"]).expect("the tables are made");
        self.query("create extension amcheck").expect("the image has it");
        // The image does not sync a new database.
        cluster.expect_xctl(&format!("exec {}-0 -- sync", self.name));
    }

    /// The same database, for another thread.
    #[must_use]
    pub fn with_own_connection(&self, cluster: &GuestCluster) -> Self {
        Self { name: self.name.clone(), port: self.port, api: cluster.masters.xctl().reader() }
    }

    /// The name of its claim.
    #[must_use]
    pub fn claim(&self) -> String {
        format!("data-{}-0", self.name)
    }

    /// Returns the one value of the answer.
    ///
    /// # Errors
    /// If the server does not answer, or refuses.
    pub fn query(&self, sql: &str) -> Result<String> {
        Ok(self
            .run("psql", &["--no-psqlrc", "--tuples-only", "--no-align", "--command", sql])?
            .trim()
            .to_owned())
    }

    /// Also reports a run that has broken off.
    ///
    /// # Errors
    /// If the run does not begin.
    pub fn run_pgbench(&self, options: &[&str]) -> Result<PgbenchRun> {
        let output = self
            .command("pgbench", &[&["--no-vacuum", "--protocol=prepared"], options].concat())?
            .output()?;
        let text = String::from_utf8(output.stdout)?;
        let find = |start: &str| text.lines().find_map(|line| line.strip_prefix(start)?.split(' ').next());
        let commits = find("number of transactions actually processed: ").context("pgbench has not begun")?;
        Ok(PgbenchRun {
            confirmed_commits: commits.parse()?,
            commits_per_second: find("tps = ").unwrap_or("0").parse()?,
        })
    }

    /// Runs `pg_amcheck` on pgbench's tables and their indexes, and compares the sums of the balances.
    ///
    /// # Errors
    /// With what is damaged.
    pub fn check(&self) -> Result<()> {
        self.run("pg_amcheck", &["--heapallindexed", "--schema=public"])?;
        let sums = "select count(distinct total) from (select sum(abalance) from pgbench_accounts \
            union all select sum(tbalance) from pgbench_tellers union all select sum(bbalance) from pgbench_branches \
            union all select coalesce(sum(delta), 0) from pgbench_history) as sums (total)";
        ensure!(self.query(sums)? == "1", "the sums of the balances differ");
        Ok(())
    }

    fn run(&self, program: &str, arguments: &[&str]) -> Result<String> {
        let output = self.command(program, arguments)?.output()?;
        let text = String::from_utf8(output.stdout)?;
        ensure!(output.status.success(), "{program}: {text}{}", String::from_utf8_lossy(&output.stderr));
        Ok(text)
    }

    fn command(&self, program: &str, arguments: &[&str]) -> Result<Command> {
        let pod = self.api.get(pod::KIND, "default", &format!("{}-0", self.name))?;
        let host = pod["status"]["hostIP"].as_str().context("its pod has not started")?;
        let mut command = Command::new(postgres::host_program(program));
        command.args(arguments);
        command.arg(format!(
            "host={host} port={} user=postgres dbname=postgres password={PASSWORD} {TIMEOUTS}",
            self.port
        ));
        Ok(command)
    }
}
