//! `cargo xtask faults volumes`: faults in an order that a seed decides, for two volumes on the same two hosts.
//!
//! One volume has a writer whose syncs are recorded, and the other PostgreSQL under pgbench. After each fault, both must
//! write again with all that they had confirmed, and get two current copies, without a person.

mod commit_judge;
mod fault;

use std::env;
use std::time::Instant;

use anyhow::ensure;
use rand::SeedableRng as _;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use xebec_tests::guest_cluster::{GUEST_TIMEOUT, GuestCluster, GuestLayout};
use xebec_tests::guest_database::GuestDatabase;
use xebec_tests::ledger_volume::LedgerVolume;
use xebec_tests::replicated_claim::wait_for_current_copies;
use xebec_tests::waiting::eventually;

use self::commit_judge::CommitJudge;
use self::fault::VolumeFault;

/// Each fault comes this often in a run.
const ROUNDS: usize = 2;
const KERNEL_TROUBLE: [&str; 5] = ["BUG:", "Oops", "Kernel panic", "blocked for more than", "Out of memory"];

fn read_seed() -> u64 {
    env::var("XEBEC_FAULTS_SEED").map_or(0, |text| text.parse().expect("the seed is a number"))
}

pub(crate) fn boot() -> Option<GuestCluster> {
    let kernel = if read_seed().is_multiple_of(2) { "6.1" } else { "6.12" };
    GuestCluster::boot(GuestLayout {
        masters: 3,
        kernel: Some(kernel),
        has_postgres: true,
        ..GuestLayout::PAIR
    })
}

/// The cluster, its two workloads, and the source of all choices.
struct FaultRun<'a> {
    cluster: &'a mut GuestCluster,
    writer: LedgerVolume,
    database: GuestDatabase,
    commits: CommitJudge,
    random: StdRng,
}

#[allow(clippy::print_stdout, reason = "a long run shows its progress")]
pub(crate) fn no_confirmed_write_is_lost(cluster: &mut GuestCluster) {
    let seed = read_seed();
    println!("seed {seed} on Linux {}", cluster.guest("n1").run("uname -r").expect("it runs").trim());
    let database = GuestDatabase::start(cluster, "db", "replicated", 5432);
    let writer = LedgerVolume::with_size(cluster, "ledger", "StatefulSet", "replicated", "64Mi");
    database.fill(cluster);
    let commits = CommitJudge::start(database.with_own_connection(cluster));
    let mut run = FaultRun { cluster, writer, database, commits, random: StdRng::seed_from_u64(seed) };
    run.wait_for_recovery();

    let mut faults = VolumeFault::ALL.repeat(ROUNDS);
    faults.shuffle(&mut run.random);
    for (number, fault) in (1..).zip(faults) {
        let start = Instant::now();
        let nodes = run.shuffle_nodes();
        print!("{number}: {fault:?} on {}", nodes[0]);
        run.inject_and_heal(fault, &nodes);
        run.wait_for_recovery();
        let syncs = run.writer.ledger.confirmed();
        println!(
            ": healed in {:.0?}, with {syncs} syncs and {} commits",
            start.elapsed(),
            run.commits.confirmed()
        );
    }
    run.check_data();
}

impl FaultRun<'_> {
    fn claims(&self) -> [String; 2] {
        [self.writer.name.to_owned(), self.database.claim()]
    }

    fn shuffle_nodes(&mut self) -> Vec<String> {
        let mut nodes = self.cluster.nodes();
        nodes.shuffle(&mut self.random);
        nodes
    }

    fn wait_for_service(&self) {
        self.writer.wait_for_writes(self.cluster);
        self.commits.wait_for_commits();
    }

    /// The record may still have two current copies from before the fault, but not once both workloads write again.
    fn wait_for_recovery(&mut self) {
        self.cluster.nodes().iter().for_each(|node| self.cluster.wait_for_node(node));
        self.wait_for_service();
        for claim in self.claims() {
            drop(wait_for_current_copies(self.cluster, &claim));
        }
        for node in self.cluster.nodes() {
            let guest = self.cluster.guest(&node);
            let is_in_sync = "sync; [ $(grep -c 'cs:Connected .*UpToDate/UpToDate' /proc/drbd) = 2 ]";
            eventually("connected devices", GUEST_TIMEOUT, || guest.run(is_in_sync));
            let console = guest.console();
            let trouble = KERNEL_TROUBLE.into_iter().find(|text| console.contains(text));
            assert_eq!(trouble, None, "on the console of {node}");
        }
        for claim in self.claims() {
            drop(wait_for_current_copies(self.cluster, &claim));
        }
    }

    fn check_data(self) {
        let claims = self.claims();
        let Self { cluster, database, commits, .. } = self;
        for claim in &claims {
            // Under load, so a block that changes meanwhile must not count as different.
            cluster.expect_xctl(&format!("volume compare {claim}"));
        }
        commits.stop();
        database.check().expect("the database is sound");
        cluster.expect_xctl("scale statefulset ledger db --replicas 0");
        for claim in claims {
            let [primary, _] = wait_for_current_copies(cluster, &claim);
            cluster.wait_for("the pods to go", || {
                ensure!(cluster.xctl("get pods -o name")?.is_empty(), "some are left");
                Ok(())
            });
            let guest = cluster.guest(&primary.node);
            let is_unmounted = format!("! cat /proc/[0-9]*/mounts 2>/dev/null | grep {}", primary.device);
            eventually("the unmount", GUEST_TIMEOUT, || guest.run(&is_unmounted));
            guest.run(&format!("e2fsck -fn {}", primary.device)).expect("the file system is sound");
        }
    }
}
