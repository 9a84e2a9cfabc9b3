//! A replicated volume in two emulated hosts: its commits beside DRBD that is set up by hand, its memory, and how long its
//! pod is away when it changes sides.

use std::time::Instant;

use anyhow::{Context as _, Result};
use xebec_tests::guest_cluster::{GuestCluster, GuestLayout};
use xebec_tests::guest_database::GuestDatabase;
use xebec_tests::ledger_volume::LedgerVolume;
use xebec_tests::replicated_claim::wait_for_current_copies;

use crate::BenchOptions;
use crate::report::{Report, goal_status};
use crate::stats::median;

const GOAL_RATIO: f64 = 0.95;
const GOAL_MEBIBYTES: f64 = 5.0;
const GOAL_FAILOVER_SECONDS: f64 = 20.0;
const GOAL_SWITCH_SECONDS: f64 = 3.0;
const IDLE_VOLUMES: u32 = 8;
const SETUP: &str = "/lib/drbd/drbdsetup-84";

/// Runs the benchmark and adds its table to the report.
pub(crate) fn measure(options: &BenchOptions, report: &mut Report) -> Result<()> {
    report.start_table(
        "A replicated volume, in emulated hosts",
        &["", "replicated", "peer", "ratio or goal", ""],
    );
    let mut cluster =
        GuestCluster::boot(GuestLayout { has_postgres: true, ..GuestLayout::PAIR }).context("run as root")?;
    for guest in cluster.guests() {
        // The tests' stand-in keeps direct I/O off.
        guest.run("ln -sf /usr/sbin/losetup /sbin/losetup")?;
    }
    // It comes first, because the hosts free the memory of earlier work bit by bit.
    measure_memory(&cluster, report)?;
    measure_outages(&mut cluster, options, report)?;
    measure_commits(&cluster, options, report)
}

fn measure_outages(cluster: &mut GuestCluster, options: &BenchOptions, report: &mut Report) -> Result<()> {
    let volume = LedgerVolume::create(cluster, "ledger", "StatefulSet", "replicated");
    let first_sync = || Some(*volume.ledger.runs().pop()?.active?.start());
    let mut failovers = Vec::new();
    let mut switches = Vec::new();
    for _ in 0..options.rounds {
        let primary = volume.wait_for_writes(cluster);
        let earlier_run = volume.ledger.runs().len() - 1;
        cluster.xctl(&format!("drain {primary} --ignore-daemonsets"))?;
        let successor = volume.wait_for_failover(cluster, &primary);
        let last_sync = volume.ledger.runs().swap_remove(earlier_run).active.map(|times| *times.end());
        let (first, last) = first_sync().zip(last_sync).context("both pods have written")?;
        switches.push((first - last).as_secs_f64());
        cluster.xctl(&format!("uncordon {primary}"))?;
        volume.wait_for_two_copies(cluster);

        let cut_at = Instant::now();
        cluster.guest(&successor).cut_power();
        volume.wait_for_failover(cluster, &successor);
        failovers.push((first_sync().context("the new pod has written")? - cut_at).as_secs_f64());
        cluster.start_node(&successor);
        cluster.wait_for_node(&successor);
        volume.wait_for_two_copies(cluster);
    }
    add_limit(
        report,
        "seconds from a power cut to the next sync",
        median(&mut failovers),
        GOAL_FAILOVER_SECONDS,
    );
    add_limit(report, "seconds without a sync in a drain", median(&mut switches), GOAL_SWITCH_SECONDS);
    volume.remove(cluster);
    Ok(())
}

/// The first volume also loads modules and starts a process, so it does not count.
fn measure_memory(cluster: &GuestCluster, report: &mut Report) -> Result<()> {
    let create = |number: u32| {
        cluster.apply(&format!(
            "{{apiVersion: v1, kind: PersistentVolumeClaim,
              metadata: {{name: idle-{number}, annotations: {{volume.kubernetes.io/selected-node: n1}}}},
              spec: {{storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 32Mi}}}}}}}}"
        ));
        drop(wait_for_current_copies(cluster, &format!("idle-{number}")));
    };
    // The kernel keeps free pages for each CPU, and does not count them as free.
    let probe = "sync; echo 3 >/proc/sys/vm/drop_caches; \
                 awk '/pages free/ { sum += $3 } /count:/ { sum += $2 } END { print sum / 256 }' /proc/zoneinfo";
    let free_mebibytes = || -> Result<f64> {
        cluster.guests().iter().map(|guest| Ok(guest.run(probe)?.trim().parse::<f64>()?)).sum()
    };
    create(0);
    let before = free_mebibytes()?;
    (1..=IDLE_VOLUMES).for_each(create);
    let each = (before - free_mebibytes()?) / f64::from(IDLE_VOLUMES);
    add_limit(report, "MiB of an idle volume, on both hosts together", each, GOAL_MEBIBYTES);
    cluster.xctl("delete pvc --all").map(drop)
}

fn measure_commits(cluster: &GuestCluster, options: &BenchOptions, report: &mut Report) -> Result<()> {
    cluster.xctl("taint node n2 secondary=true:NoSchedule")?;
    let start = |class: &str, port: u16| {
        let database = GuestDatabase::start(cluster, class, class, port);
        database.fill(cluster);
        database
    };
    let own = start("replicated", 5432);
    drop(wait_for_current_copies(cluster, &own.claim()));
    let local = start("local-disk", 5433);
    // It comes last, because the hosts get no further copy once somebody else uses their DRBD.
    set_up_by_hand(cluster)?;
    let by_hand = start("by-hand", 5434);
    for clients in [1, 8] {
        let load = [format!("--client={clients}"), format!("--time={}", options.seconds)];
        let mut rates = [Vec::new(), Vec::new(), Vec::new()];
        for _ in 0..options.rounds {
            for (database, rates) in [&own, &by_hand, &local].into_iter().zip(&mut rates) {
                database.query("checkpoint")?;
                rates.push(database.run_pgbench(&load.each_ref().map(String::as_str))?.commits_per_second);
            }
        }
        let [own, by_hand, local] = rates.map(|mut rates| median(&mut rates));
        let row = |peer: &str, rate: f64, goal: String, status: String| {
            let title = format!("commits per second of {clients} clients, beside {peer}");
            [title, format!("{own:.0}"), format!("{rate:.0}"), format!("{:.2}{goal}", own / rate), status]
        };
        report.add_row(row(
            "DRBD by hand",
            by_hand,
            format!(" (≥ {GOAL_RATIO})"),
            goal_status(GOAL_RATIO, own / by_hand),
        ));
        report.add_row(row("local-disk", local, String::new(), String::new()));
    }
    Ok(())
}

/// A loop device with direct I/O, and DRBD's defaults. The class `by-hand` has the one volume.
fn set_up_by_hand(cluster: &GuestCluster) -> Result<()> {
    let [first, second] = cluster.guests() else { unreachable!("the cluster is a pair") };
    for (own, peer) in [(first, second), (second, first)] {
        own.run(&format!(
            "set -e; image=/node/local-path/.by-hand; fallocate -l 194M $image; \
             disk=$(losetup --find --show --direct-io=on $image); \
             drbdmeta --force 0 v08 $disk internal create-md; drbdmeta 0 v08 $disk internal apply-al; \
             {SETUP} new-resource r0; {SETUP} new-minor r0 0 0; {SETUP} attach 0 $disk $disk internal; \
             {SETUP} connect r0 ipv4:{}:7700 ipv4:{}:7700 --protocol=C",
            own.address(),
            peer.address()
        ))?;
    }
    cluster.wait_for("the connection", || {
        first.run(&format!("{SETUP} new-current-uuid 0 --clear-bitmap; {SETUP} primary 0"))
    });
    first.run(
        "mkfs.ext4 -q -b 4096 -E nodiscard,lazy_itable_init=0 /dev/drbd0 && mkdir /by-hand && mount /dev/drbd0 /by-hand && \
         mkdir /by-hand/data",
    )?;
    cluster.apply(
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: by-hand}, spec: {storageClassName: by-hand,
          accessModes: [ReadWriteOnce], capacity: {storage: 192Mi}, hostPath: {path: /by-hand/data}}}",
    );
    Ok(())
}

fn add_limit(report: &mut Report, title: &str, value: f64, goal: f64) {
    report.add_row([
        title.to_owned(),
        format!("{value:.1}"),
        String::new(),
        format!("≤ {goal}"),
        goal_status(value, goal),
    ]);
}
