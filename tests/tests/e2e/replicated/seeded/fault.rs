//! The faults of a seeded run. Each begins with two current copies of both volumes, and ends with all hosts up.

use std::time::Duration;

use anyhow::ensure;
use rand::RngExt as _;
use xebec_tests::guest_cluster::GUEST_TIMEOUT;
use xebec_tests::replicated_claim::read_copies;
use xebec_tests::waiting::eventually;

use super::FaultRun;

/// What a host under pressure has left. Below 100 MiB, its agent would evict the pods.
const SPARED_MEBIBYTES: u32 = 140;
/// For one round of the load under pressure, in which a disk gets 40 MiB from each host. The guests' loop devices have no
/// direct I/O, so Linux 6.1 syncs each page. They then write about half a MiB a second.
const ROUND_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug)]
pub(super) enum VolumeFault {
    PowerCut,
    /// The host may be back before the leader has missed it.
    ShortPowerCut,
    PowerCutOfBoth,
    CutCable,
    CutLinkBetweenHosts,
    FailedDisk,
    FullDisk,
    CrashDuringResync,
    LeaderDiesDuringFailover,
    MemoryPressure,
}

impl VolumeFault {
    pub(super) const ALL: [Self; 10] = [
        Self::PowerCut,
        Self::ShortPowerCut,
        Self::PowerCutOfBoth,
        Self::CutCable,
        Self::CutLinkBetweenHosts,
        Self::FailedDisk,
        Self::FullDisk,
        Self::CrashDuringResync,
        Self::LeaderDiesDuringFailover,
        Self::MemoryPressure,
    ];
}

impl FaultRun<'_> {
    /// A fault of one host hits the first of `nodes`.
    pub(super) fn inject_and_heal(&mut self, fault: VolumeFault, nodes: &[String]) {
        let victim = nodes[0].as_str();
        let other = nodes[1].as_str();
        // Otherwise all primaries would gather on the host that was spared last.
        if self.random.random_bool(0.5) {
            let claim = &self.claims()[self.random.random_range(0..2)];
            self.move_primary(claim, victim);
        }
        match fault {
            VolumeFault::PowerCut => {
                self.cluster.guest(victim).cut_power();
                self.wait_for_service();
                self.cluster.start_node(victim);
            }
            VolumeFault::ShortPowerCut => self.reboot(victim),
            VolumeFault::PowerCutOfBoth => {
                nodes.iter().for_each(|node| self.cluster.guest(node).cut_power());
                nodes.iter().for_each(|node| self.cluster.start_node(node));
            }
            VolumeFault::CutCable => {
                self.cluster.guest(victim).set_link(false);
                self.wait_for_service();
                self.cluster.guest(victim).set_link(true);
            }
            VolumeFault::CutLinkBetweenHosts => {
                nodes.iter().for_each(|node| self.cluster.guest(node).set_isolated(true));
                self.wait_for_service();
                nodes.iter().for_each(|node| self.cluster.guest(node).set_isolated(false));
            }
            VolumeFault::FailedDisk => {
                self.cluster.guest(victim).fail_volume_disk();
                self.wait_until_alone(other);
                self.wait_for_service();
                self.reboot(victim);
            }
            VolumeFault::FullDisk => self.fill_disk(victim),
            VolumeFault::CrashDuringResync => self.crash_during_resync(victim, other),
            VolumeFault::LeaderDiesDuringFailover => self.kill_leader_during_failover(victim, other),
            VolumeFault::MemoryPressure => self.press_memory(nodes),
        }
    }

    fn reboot(&mut self, node: &str) {
        self.cluster.guest(node).cut_power();
        self.cluster.start_node(node);
    }

    fn move_primary(&mut self, claim: &str, node: &str) {
        if read_copies(self.cluster, claim).expect("it is replicated")[0].node != node {
            self.cluster.expect_xctl(&format!("volume move {claim} {node} --force"));
            self.wait_for_recovery();
        }
    }

    fn wait_until_alone(&self, node: &str) {
        for claim in self.claims() {
            self.cluster.wait_for(&format!("{claim} to go on alone on {node}"), || {
                let [primary, secondary] = read_copies(self.cluster, &claim)?;
                ensure!(primary.node == node && secondary.standing == "Out", "{primary:?}, {secondary:?}");
                Ok(())
            });
        }
    }

    /// The copies have their room already. They must also resync on a disk without a free block.
    fn fill_disk(&mut self, node: &str) {
        let fill = "cd /node/local-path; for size in 256M 16M 1M 64K 4K; do \
                    while fallocate -l $size .filler$((count += 1)); do :; done; done 2>/dev/null; \
                    ! dd if=/dev/zero of=.filler bs=1M count=1 conv=fsync";
        self.cluster.guest(node).run(fill).expect("the disk is full");
        self.wait_for_service();
        self.cluster.guest(node).set_link(false);
        self.wait_for_service();
        self.cluster.guest(node).set_link(true);
        self.wait_for_recovery();
        self.cluster.guest(node).run("rm /node/local-path/.filler*").expect("the files are removed");
    }

    fn crash_during_resync(&mut self, victim: &str, other: &str) {
        self.cluster.guest(victim).cut_power();
        self.wait_for_service();
        self.cluster.start_node(victim);
        let resync =
            "for i in $(seq 400); do grep -q cs:SyncSource /proc/drbd && exit; usleep 100000; done; false";
        let source = self.cluster.guest(other);
        eventually("a resync", GUEST_TIMEOUT, || source.run(resync));
        let crashed = if self.random.random_bool(0.5) { victim } else { other };
        self.reboot(crashed);
    }

    fn kill_leader_during_failover(&mut self, victim: &str, other: &str) {
        self.move_primary(self.writer.name, victim);
        let leader = self.cluster.masters.wait_for_leader();
        self.cluster.guest(victim).cut_power();
        self.cluster.wait_for("the leader to name the other copy", || {
            ensure!(read_copies(self.cluster, self.writer.name)?[0].node == other, "it has not");
            Ok(())
        });
        self.cluster.masters.kill(&leader);
        self.wait_for_service();
        self.cluster.masters.start(&leader);
        self.cluster.start_node(victim);
    }

    /// Each host must then write its own pages through the other one's loop device to free memory. One that becomes too
    /// slow loses its volume meanwhile.
    fn press_memory(&mut self, nodes: &[String]) {
        for (claim, node) in self.claims().iter().zip(nodes) {
            self.move_primary(claim, node);
        }
        let press = format!(
            "mkdir -p /run/ballast && mount -t tmpfs -o size=100% none /run/ballast && \
             available=$(awk '/MemAvailable/ {{ print int($2 / 1024) }}' /proc/meminfo) && \
             fallocate -l $((available - {SPARED_MEBIBYTES}))M /run/ballast/file && \
             disk=$(awk '/^.dev.drbd/ {{ print $2; exit }}' /proc/mounts) && \
             for i in 1 2 3 4; do dd if=/dev/zero of=$disk/load bs=1M count=40; cat /xebec >/dev/null; rm -f $disk/load; done"
        );
        let guests = self.cluster.guests();
        std::thread::scope(|scope| {
            for guest in guests {
                scope
                    .spawn(|| guest.run_with_timeout(ROUND_TIMEOUT, &press).expect("the host does not hang"));
            }
        });
        self.wait_for_service();
        for guest in guests {
            guest.run("umount /run/ballast").expect("its memory is freed");
        }
    }
}
