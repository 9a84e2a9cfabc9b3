//! The faults that are injected while clients write, and what must hold during and after each.

#![allow(clippy::print_stderr, reason = "the schedule explains a failure")]

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::ensure;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::{IteratorRandom as _, SliceRandom as _};
use xebec_tests::child_process::{KillOnDrop, expect_success};
use xebec_tests::folder_content::read_files;
use xebec_tests::masters::Masters;
use xebec_tests::programs;

use super::history_round::HistoryRound;

/// Unless its name says otherwise, a fault hits a minority, with the leader in every second case.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Killed,
    AllKilled,
    Frozen,
    Isolated,
    /// Each direction between two masters may lose all packets, so there need not be a majority.
    RandomCuts,
    FullDisk,
    SlowDisk,
    FailingDisk,
    FlippedBit,
    /// A master returns with an earlier copy of its folder.
    SetBack,
    /// A master is removed, and joins again with an empty folder.
    Replaced,
    /// One master after the other restarts with the binary under test.
    RollingUpgrade,
}

impl Fault {
    pub(crate) const ALL: [Self; 12] = [
        Self::Killed,
        Self::AllKilled,
        Self::Frozen,
        Self::Isolated,
        Self::RandomCuts,
        Self::FullDisk,
        Self::SlowDisk,
        Self::FailingDisk,
        Self::FlippedBit,
        Self::SetBack,
        Self::Replaced,
        Self::RollingUpgrade,
    ];

    /// Whether all masters keep their logs. Otherwise one may catch up by a snapshot, which has no events.
    pub(crate) fn keeps_logs(self) -> bool {
        use Fault::{AllKilled, Frozen, Isolated, Killed, RandomCuts, SlowDisk};
        matches!(self, Killed | AllKilled | Frozen | Isolated | RandomCuts | SlowDisk)
    }
}

/// Longer than an election takes, in most cases.
const DURATION_MS: std::ops::Range<u64> = 300..3000;

pub(crate) struct FaultInjection<'a> {
    masters: &'a mut Masters,
    round: &'a HistoryRound,
    random: &'a mut StdRng,
    victims: Vec<String>,
    bystander: String,
}

impl<'a> FaultInjection<'a> {
    pub(crate) fn new(masters: &'a mut Masters, round: &'a HistoryRound, random: &'a mut StdRng) -> Self {
        let leader = masters.wait_for_leader();
        let mut victims: Vec<String> = masters.names().into_iter().filter(|name| *name != leader).collect();
        victims.shuffle(random);
        let bystander = victims.pop().expect("there is a follower");
        if random.random() {
            victims.insert(0, leader);
        }
        victims.truncate(random.random_range(1..=masters.names().len() / 2));
        Self { masters, round, random, victims, bystander }
    }

    /// Injects the fault, reverts it, and waits until the cluster has healed by itself.
    pub(crate) fn run(mut self, fault: Fault) {
        eprintln!("{fault:?}: {}", self.victims.join(", "));
        match fault {
            Fault::Killed => self.while_active(Masters::kill, Masters::start),
            Fault::AllKilled => self.kill_all(),
            Fault::Frozen => self.while_active(|all, name| all.freeze(name), |all, name| all.thaw(name)),
            Fault::Isolated => self
                .while_active(|all, name| all.hosts().isolate(all.number(name)), |all, _| all.hosts().heal()),
            Fault::RandomCuts => self.cut_at_random(),
            Fault::FullDisk => self.fill_disks(),
            Fault::SlowDisk => self.tamper_with_syncs("delay_enter=400ms", "(DELAYED)"),
            Fault::FailingDisk => self.tamper_with_syncs("error=EIO", "(INJECTED)"),
            Fault::FlippedBit => self.flip_bit(),
            Fault::SetBack => self.set_back(),
            Fault::Replaced => self.replace(),
            Fault::RollingUpgrade => self.upgrade(),
        }
        self.wait_for_health();
    }

    fn while_active(&mut self, begin: fn(&mut Masters, &str), end: fn(&mut Masters, &str)) {
        self.victims.iter().for_each(|name| begin(self.masters, name));
        self.expect_majority_to_write();
        self.let_clients_run();
        self.victims.iter().for_each(|name| end(self.masters, name));
    }

    fn kill_all(&mut self) {
        let names = self.masters.names();
        names.iter().for_each(|name| self.masters.kill(name));
        names.iter().for_each(|name| self.masters.start(name));
    }

    fn cut_at_random(&mut self) {
        let numbers: Vec<u8> = self.masters.names().iter().map(|name| self.masters.number(name)).collect();
        for _ in 0..2 {
            for (receiver, sender) in numbers.iter().flat_map(|a| numbers.iter().map(move |b| (*a, *b))) {
                if receiver != sender && self.random.random_ratio(1, 3) {
                    self.masters.hosts().drop_from(receiver, sender);
                }
            }
            self.let_clients_run();
            self.masters.hosts().heal();
        }
    }

    /// Any number of disks.
    fn fill_disks(&mut self) {
        let mut names = self.masters.names();
        names.shuffle(self.random);
        names.truncate(self.random.random_range(1..=names.len()));
        names.iter().for_each(|name| self.masters.disk(name).fill(0));
        self.let_clients_run();
        names.iter().for_each(|name| self.masters.disk(name).free());
    }

    /// `mark` is what strace prints after a call that it has changed.
    fn tamper_with_syncs(&mut self, how: &str, mark: &str) {
        let trace = |name: &String| {
            let mut strace = Command::new("strace");
            strace.args(["-fqq", "-efsync,fdatasync", &format!("-einject=fsync,fdatasync:{how}")]);
            strace.arg("-o").arg(self.masters.master_dir(name).join("syncs"));
            strace.arg(format!("-p{}", self.masters.pid(name))).stderr(Stdio::null());
            KillOnDrop(strace.spawn().expect("strace starts"))
        };
        let _tracers: Vec<KillOnDrop> = self.victims.iter().map(trace).collect();
        for name in &self.victims {
            let syncs = self.masters.master_dir(name).join("syncs");
            self.masters.eventually("a sync to be hit", || {
                ensure!(fs::read_to_string(&syncs)?.contains(mark), "strace has not reported one");
                Ok(fs::remove_file(&syncs)?)
            });
        }
        self.let_clients_run();
        self.expect_majority_to_write();
    }

    fn flip_bit(&mut self) {
        let name = &self.victims[0];
        self.masters.kill(name);
        let data = self.masters.data_dir(name);
        let mut files = read_files(&data);
        // Preallocated files end with zeros.
        let last_used = |bytes: &[u8]| bytes.iter().rposition(|byte| *byte != 0);
        files.retain(|path, bytes| !path.iter().any(|part| part == "aside") && last_used(bytes).is_some());
        let (path, mut bytes) = files.into_iter().choose(self.random).expect("the folder has files");
        let position = self.random.random_range(0..=last_used(&bytes).expect("checked"));
        bytes[position] ^= 1 << self.random.random_range(0..8);
        fs::write(&path, bytes).expect("the file is written");
        eprintln!("in byte {position} of {}", path.display());
        self.masters.start(name);
    }

    fn set_back(&mut self) {
        let name = self.victims[0].clone();
        let data = self.masters.data_dir(&name);
        let copy = self.masters.master_dir(&name).join("copy");
        self.masters.kill(&name);
        expect_success(Command::new("cp").arg("-a").args([&data, &copy]));
        self.masters.start(&name);
        self.wait_for_health();
        self.let_clients_run();
        self.masters.kill(&name);
        fs::remove_dir_all(&data).expect("the folder is removed");
        expect_success(Command::new("mv").args([copy, data]));
        self.masters.start(&name);
    }

    fn replace(&mut self) {
        let name = self.victims[0].clone();
        self.masters.kill(&name);
        let xctl = self.masters.xctl_for(&self.bystander);
        let reader = xctl.reader();
        self.masters.eventually("the removal", || {
            let removal = xctl.run(&["cluster", "remove-master", &name]);
            ensure!(!reader.voters()?.contains(&name), "{removal:?}");
            Ok(())
        });
        self.let_clients_run();
        self.masters.rejoin(&name);
    }

    fn upgrade(&mut self) {
        let mut names = self.masters.names();
        names.shuffle(self.random);
        for name in names {
            self.masters.terminate(&name);
            self.masters.set_program(&name, programs::xebec());
            self.masters.start(&name);
            self.bystander = name;
            self.expect_majority_to_write();
            self.round.wait_for_progress(self.masters);
        }
    }

    fn let_clients_run(&mut self) {
        self.round.run_for(Duration::from_millis(self.random.random_range(DURATION_MS)));
    }

    fn expect_majority_to_write(&self) {
        let xctl = self.masters.xctl_for(&self.bystander);
        self.masters.eventually("the majority to write", || {
            let mark = format!("written={}", self.round.elapsed().as_nanos());
            xctl.run(&["--request-timeout=3s", "annotate", "--overwrite", "namespace", "default", &mark])
        });
    }

    /// Starts masters that have given up, as their service manager would.
    fn wait_for_health(&mut self) {
        let names = self.masters.names();
        let xctl = self.masters.xctl();
        let reader = xctl.reader();
        let each: Vec<_> = names.iter().map(|name| self.masters.xctl_for(name)).collect();
        self.masters.supervise_until("the cluster to heal", || {
            ensure!(reader.voters()?.len() == names.len(), "a voter is missing");
            xctl.run(&["cluster", "status"])?;
            each.iter().try_for_each(|xctl| xctl.run(&["get", "namespace", "default"]).map(drop))
        });
    }
}
