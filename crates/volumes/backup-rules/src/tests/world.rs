//! All that exists in a simulation, and the events that it draws.

use jiff::{SignedDuration, Timestamp};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use xebec_volume_records::lineage::Generation;
use xebec_volume_records::volume_backup::BackupStatus;

use super::broken_rules::BrokenRule;
use super::{Violation, group_restore};
use crate::listing::{BackupEntry, ClaimData, ClaimName};
use crate::newest_copy::FoundCopy;
use crate::pruning::TargetInventory;
use crate::retention::BackupRetention;
use crate::target_writer::TargetRole;

pub(super) const NODES: [&str; 3] = ["n1", "n2", "n3"];
pub(super) const CLAIM_NAMES: [&str; 2] = ["data-0", "data-1"];
const YEAR: SignedDuration = SignedDuration::from_hours(365 * 24);

/// What a copy really has. No decision sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Content {
    /// The same for all that stems from one empty claim.
    pub(super) data: u64,
    /// Higher for each later write, to any claim.
    pub(super) write: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Claim {
    pub(super) name: &'static str,
    pub(super) uid: String,
    pub(super) origin_uid: String,
    pub(super) generation: Generation,
    pub(super) node: &'static str,
    pub(super) status: BackupStatus,
    /// By the cluster's clock.
    pub(super) created_at: Timestamp,
    /// By the true time.
    pub(super) started_at: Timestamp,
    /// That of its folder.
    pub(super) content: Content,
}

impl Claim {
    pub(super) fn describe(&self) -> ClaimData {
        ClaimData {
            name: ClaimName {
                namespace: "shop".to_owned(),
                namespace_uid: "1".to_owned(),
                claim: self.name.to_owned(),
            },
            origin_uid: self.origin_uid.clone(),
            last: self.status.last.clone(),
            created_at: self.created_at,
        }
    }
}

/// A folder that no claim has.
#[derive(Clone, Debug)]
pub(super) struct Folder {
    pub(super) origin_uid: String,
    pub(super) copy: FoundCopy,
    pub(super) content: Content,
}

/// What a backup of the objects has.
#[derive(Clone, Debug)]
pub(super) struct Cluster {
    /// Those of its ancestors, and then its own.
    pub(super) ids: Vec<String>,
    pub(super) role: TargetRole,
    pub(super) since: Timestamp,
    pub(super) inventory: TargetInventory,
    pub(super) pruned_at: Option<Timestamp>,
    /// By the true time.
    pub(super) checked_at: Timestamp,
    pub(super) claims: Vec<Claim>,
    /// What an undo can bring back.
    pub(super) deleted: Vec<Claim>,
}

impl Cluster {
    pub(super) fn id(&self) -> &String {
        self.ids.last().expect("it has its own")
    }
}

pub(super) struct Snapshot {
    pub(super) entry: BackupEntry,
    pub(super) content: Content,
    pub(super) is_consistent: bool,
    pub(super) cluster_id: String,
    /// All three by the true time.
    pub(super) made_at: Timestamp,
    pub(super) damaged_at: Option<Timestamp>,
    pub(super) removed_at: Option<Timestamp>,
}

pub(super) struct World {
    pub(super) random: SmallRng,
    broken: Option<BrokenRule>,
    pub(super) events: Vec<String>,
    numbers: u64,
    /// The true time.
    pub(super) now: Timestamp,
    /// How far the clocks are ahead. Two writers that disagree about the year would make each month count twice.
    pub(super) clock_error: SignedDuration,
    pub(super) clock_jumps: u32,
    pub(super) retention: BackupRetention,
    pub(super) production: Cluster,
    pub(super) rehearsal: Option<Cluster>,
    /// A user has given the target to the rehearsal, or production has stayed away.
    pub(super) may_rehearsal_write: bool,
    /// On the nodes of production.
    pub(super) folders: Vec<Folder>,
    /// All that the target has ever had, in the order in which they were made.
    pub(super) snapshots: Vec<Snapshot>,
    /// The last few backups of production's objects.
    pub(super) saved_objects: Vec<Cluster>,
    /// The cluster that the writer's mark names, and the true time of the renewal.
    pub(super) mark: Option<(String, Timestamp)>,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Write,
    Wait,
    BackUp,
    Move,
    Delete,
    Undo,
    Create,
    ExpireFolder,
    RestoreClaim,
    RestorePod,
    RestoreCluster,
    BeginRehearsal,
    EndRehearsal,
    HandOver,
    Outage,
    JumpClock,
    LosePack,
    LoseSnapshots,
    LoseMark,
}

/// Each with its weight.
const EVENTS: [(Event, u32); 19] = [
    (Event::Write, 16),
    (Event::Wait, 24),
    (Event::BackUp, 10),
    (Event::Move, 6),
    (Event::Delete, 4),
    (Event::Undo, 5),
    (Event::Create, 5),
    (Event::ExpireFolder, 2),
    (Event::RestoreClaim, 6),
    (Event::RestorePod, 2),
    (Event::RestoreCluster, 4),
    (Event::BeginRehearsal, 2),
    (Event::EndRehearsal, 1),
    (Event::HandOver, 2),
    (Event::Outage, 1),
    (Event::JumpClock, 2),
    (Event::LosePack, 3),
    (Event::LoseSnapshots, 1),
    (Event::LoseMark, 1),
];

impl World {
    pub(super) fn new(seed: u64, broken: Option<BrokenRule>) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let now = Timestamp::constant(1_800_000_000, 0);
        let retention = BackupRetention {
            last: random.random_range(1..=3),
            daily: random.random_range(0..=7),
            weekly: random.random_range(0..=4),
            monthly: random.random_range(0..=6),
        };
        let production = Cluster {
            ids: vec!["first".to_owned()],
            role: TargetRole::Writer,
            since: now,
            inventory: TargetInventory::default(),
            pruned_at: None,
            checked_at: now,
            claims: Vec::new(),
            deleted: Vec::new(),
        };
        let mut world = Self {
            random,
            broken,
            events: vec![format!("{retention:?}")],
            numbers: 0,
            now,
            clock_error: SignedDuration::ZERO,
            clock_jumps: 0,
            retention,
            production,
            rehearsal: None,
            may_rehearsal_write: false,
            folders: Vec::new(),
            snapshots: Vec::new(),
            saved_objects: Vec::new(),
            mark: None,
        };
        CLAIM_NAMES.into_iter().for_each(|name| world.create_claim(name));
        world
    }

    pub(super) fn keeps(&self, rule: BrokenRule) -> bool {
        self.broken != Some(rule)
    }

    pub(super) fn next_number(&mut self) -> u64 {
        self.numbers += 1;
        self.numbers
    }

    pub(super) fn one_in(&mut self, cases: u32) -> bool {
        self.random.random_ratio(1, cases)
    }

    pub(super) fn pick<T: Clone>(&mut self, items: &[T]) -> Option<T> {
        (!items.is_empty()).then(|| items[self.random.random_range(0..items.len())].clone())
    }

    /// What the clocks of the masters say.
    pub(super) fn clock(&self) -> Timestamp {
        self.now + self.clock_error
    }

    /// Lets one event happen, and then each leader do what is due.
    pub(super) fn advance(&mut self) -> Result<(), Violation> {
        self.now += SignedDuration::from_secs(10);
        let event = self.draw_event();
        let name = self.pick(&CLAIM_NAMES).expect("there are two");
        self.events.push(format!("{}: {event:?} {name}", self.now));
        match event {
            Event::Write => self.write(name),
            Event::Wait => self.wait(true),
            Event::BackUp => self.request_backup(name),
            Event::Move => self.move_claim(name),
            Event::Delete => self.delete_claim(name),
            Event::Undo => self.undo_deletion(name),
            Event::Create => self.create_claim(name),
            Event::ExpireFolder => self.expire_folder(),
            Event::RestoreClaim => self.restore_claim(name)?,
            Event::RestorePod => {
                let is_grouped = self.keeps(BrokenRule::OneStop);
                group_restore::run(&mut self.random, is_grouped)?;
            }
            Event::RestoreCluster => self.restore_cluster()?,
            Event::BeginRehearsal => self.begin_rehearsal(),
            Event::EndRehearsal => self.rehearsal = None,
            Event::HandOver => self.hand_over(),
            Event::Outage => {
                self.wait(false);
                self.may_rehearsal_write = true;
                self.lead_rehearsal()?;
            }
            Event::JumpClock => {
                let wrong = self.pick(&[YEAR, -YEAR]).expect("there are two");
                self.clock_error = if self.clock_error.is_zero() { wrong } else { SignedDuration::ZERO };
                self.clock_jumps += 1;
            }
            Event::LosePack => self.lose_pack(),
            Event::LoseSnapshots => self.lose_snapshots(),
            Event::LoseMark => self.mark = None,
        }
        self.lead_production()?;
        self.lead_rehearsal()?;
        self.judge_protection()
    }

    fn draw_event(&mut self) -> Event {
        let mut rest = self.random.random_range(0..EVENTS.iter().map(|(_, weight)| weight).sum::<u32>());
        for (event, weight) in EVENTS {
            if rest < weight {
                return event;
            }
            rest -= weight;
        }
        unreachable!("the number is below the sum of the weights")
    }

    /// A writer that is up renews its mark meanwhile.
    fn wait(&mut self, is_production_up: bool) {
        let minutes =
            self.pick(&[5, 70, 9 * 60, 26 * 60, 3 * 24 * 60, 20 * 24 * 60]).expect("there are some");
        self.now += SignedDuration::from_mins(minutes);
        let running = self.rehearsal.iter().chain(is_production_up.then_some(&self.production));
        let writers = Vec::from_iter(running.filter(|it| it.role == TargetRole::Writer).map(Cluster::id));
        if let Some((writer, renewed_at)) = &mut self.mark
            && writers.contains(&&*writer)
        {
            *renewed_at = self.now;
        }
    }

    /// The snapshots of one data share packs.
    fn lose_pack(&mut self) {
        let Some(data) = self.snapshots.last().map(|snapshot| snapshot.content.data) else { return };
        let count = self.random.random_range(1..=4);
        for snapshot in self.snapshots.iter_mut().rev().filter(|it| it.content.data == data).take(count) {
            snapshot.damaged_at.get_or_insert(self.now);
        }
    }

    fn lose_snapshots(&mut self) {
        let count = self.pick(&[1, 2, usize::MAX]).expect("there are some");
        for snapshot in self.snapshots.iter_mut().rev().take(count) {
            snapshot.removed_at.get_or_insert(self.now);
        }
    }
}
