//! What the leaders of a simulation do at the target, and the judges of that.

use std::collections::HashSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_kinds::batch::CronSchedule;
use xebec_volume_records::volume_backup::{LastBackup, ProtectionGap};

use super::Violation;
use super::broken_rules::BrokenRule;
use super::world::{Claim, Cluster, Snapshot, World};
use crate::listing::{BackupCondition, BackupEntry, BackupLineage, BackupListing};
use crate::pruning::PruningFacts;
use crate::schedule::{BackupSchedule, DueTime, update_status};
use crate::target_writer::{MarkOwner, TargetRole, WriterFacts};

const SCHEDULE: &str = "@every 24h";
/// A period of the schedule, and the time until a backup is overdue.
const MAX_BACKUP_AGE: SignedDuration = SignedDuration::from_hours(24 + 6);
const SHORTEST_MONTH: SignedDuration = SignedDuration::from_hours(28 * 24);
const KEPT_OBJECTS: usize = 6;

fn find_schedule(cluster: &Cluster) -> Option<BackupSchedule> {
    let cron = CronSchedule::parse(SCHEDULE).expect("a schedule");
    (cluster.role == TargetRole::Writer).then_some(BackupSchedule { cron, since: cluster.since })
}

impl Snapshot {
    pub(super) fn is_listed(&self) -> bool {
        self.removed_at.is_none()
    }
}

impl World {
    /// The target's backups, as the last check of a cluster has found them.
    pub(super) fn list(&self, cluster: &Cluster, clock: Timestamp) -> BackupListing {
        self.list_with(cluster, clock, |snapshot| cluster.inventory.is_damaged(&snapshot.entry.id))
    }

    fn list_with(
        &self,
        cluster: &Cluster,
        clock: Timestamp,
        is_damaged: impl Fn(&Snapshot) -> bool,
    ) -> BackupListing {
        let read = |snapshot: &Snapshot| {
            let condition =
                if is_damaged(snapshot) { BackupCondition::Damaged } else { snapshot.entry.condition };
            BackupEntry { condition, ..snapshot.entry.clone() }
        };
        let mut own_clusters = cluster.ids.clone();
        if !self.keeps(BrokenRule::OtherClusterIsForeign) {
            own_clusters.extend(self.snapshots.iter().map(|snapshot| snapshot.cluster_id.clone()));
        }
        BackupListing::new(
            self.snapshots.iter().filter(|it| it.is_listed()).map(read).collect(),
            own_clusters,
            clock,
        )
    }

    pub(super) fn request_backup(&mut self, name: &str) {
        for claim in self.production.claims.iter_mut().filter(|claim| claim.name == name) {
            claim.status.requests += 1;
        }
    }

    pub(super) fn begin_rehearsal(&mut self) {
        let Some(objects) = self.saved_objects.last().cloned() else { return };
        self.rehearsal = Some(self.found_cluster(objects));
        self.may_rehearsal_write = false;
    }

    pub(super) fn found_cluster(&mut self, mut objects: Cluster) -> Cluster {
        objects.ids.push(format!("cluster-{}", self.next_number()));
        Cluster { role: TargetRole::Heir, ..objects }
    }

    /// `xctl backups take-over`, in the cluster that does not write.
    pub(super) fn hand_over(&mut self) {
        let taker = match &self.rehearsal {
            Some(rehearsal) if self.production.role == TargetRole::Writer => {
                self.may_rehearsal_write = true;
                rehearsal
            }
            _ => &self.production,
        };
        self.mark = Some((taker.id().clone(), self.now));
    }

    pub(super) fn lead_production(&mut self) -> Result<(), Violation> {
        let mut cluster = self.production.clone();
        let has_backed_up = self.lead(&mut cluster, self.clock(), true)?;
        // The leader may be killed before it has saved the objects.
        if has_backed_up && !self.one_in(8) {
            self.saved_objects.push(cluster.clone());
            self.saved_objects.drain(..self.saved_objects.len().saturating_sub(KEPT_OBJECTS));
        }
        self.production = cluster;
        Ok(())
    }

    pub(super) fn lead_rehearsal(&mut self) -> Result<(), Violation> {
        let Some(mut cluster) = self.rehearsal.take() else { return Ok(()) };
        for claim in &mut cluster.claims {
            claim.content.write = self.next_number();
        }
        let has_backed_up = self.lead(&mut cluster, self.clock(), false)?;
        self.rehearsal = Some(cluster);
        if has_backed_up && !self.may_rehearsal_write { Err(Violation::SecondWriter) } else { Ok(()) }
    }

    /// Returns whether it has made a backup.
    fn lead(
        &mut self,
        cluster: &mut Cluster,
        clock: Timestamp,
        is_production: bool,
    ) -> Result<bool, Violation> {
        self.settle_role(cluster);
        let schedule = find_schedule(cluster);
        let has_come = |time: Option<DueTime>| time.is_some_and(|time| time.due_at <= clock);
        let mut has_backed_up = false;
        if let Some(schedule) = &schedule {
            for index in 0..cluster.claims.len() {
                let claim = &cluster.claims[index];
                if claim.status.is_requested() || has_come(self.find_due_time(schedule, claim, clock)) {
                    self.back_up(cluster, index, clock);
                    has_backed_up = true;
                }
            }
            if has_come(schedule.prune_time(cluster.pruned_at, clock)) || self.one_in(10) {
                self.check_and_prune(cluster, clock, is_production)?;
            }
        }
        for claim in &mut cluster.claims {
            let due = schedule.as_ref().and_then(|schedule| self.find_due_time(schedule, claim, clock));
            claim.status = update_status(&claim.status, schedule.as_ref(), due, clock);
        }
        Ok(has_backed_up)
    }

    fn find_due_time(&self, schedule: &BackupSchedule, claim: &Claim, clock: Timestamp) -> Option<DueTime> {
        if claim.status.last.is_none() && !self.keeps(BrokenRule::FirstBackupAtOnce) {
            return schedule.due_time(Some(claim.created_at), clock);
        }
        schedule.claim_due_time(&claim.status, claim.created_at, clock)
    }

    fn settle_role(&mut self, cluster: &mut Cluster) {
        let (owner, silence) = match &self.mark {
            Some((writer, _)) if writer == cluster.id() => (MarkOwner::ThisCluster, Duration::ZERO),
            Some((_, time)) => (MarkOwner::OtherCluster, self.now.duration_since(*time).unsigned_abs()),
            None => (MarkOwner::Nobody, Duration::ZERO),
        };
        let facts = WriterFacts {
            role: cluster.role,
            owner,
            silence,
            has_seen_renewal: true,
            is_backup_requested: false,
            period: Some(SignedDuration::from_hours(24)),
        };
        cluster.role =
            if self.keeps(BrokenRule::OneWriter) { facts.decide_role() } else { TargetRole::Writer };
        if cluster.role == TargetRole::Writer {
            self.mark = Some((cluster.id().clone(), self.now));
        }
    }

    fn back_up(&mut self, cluster: &mut Cluster, index: usize, clock: Timestamp) {
        let sequence = if self.keeps(BrokenRule::ClockIsNoOrder) {
            cluster.inventory.next_sequence(&self.list(cluster, clock))
        } else {
            clock.as_second().unsigned_abs()
        };
        let cluster_id = cluster.id().clone();
        let claim = &mut cluster.claims[index];
        claim.status.served_requests = claim.status.requests;
        claim.status.error = "it has failed".to_owned();
        if self.one_in(12) {
            return;
        }
        let is_consistent = !self.one_in(6);
        let is_marked = !is_consistent && self.keeps(BrokenRule::SoundGoesFirst);
        let entry = BackupEntry {
            id: format!("{:016}", self.next_number()),
            name: claim.describe().name,
            time: clock,
            condition: if is_marked { BackupCondition::Inconsistent } else { BackupCondition::Sound },
            lineage: Some(BackupLineage {
                cluster_id: cluster_id.clone(),
                origin_uid: claim.origin_uid.clone(),
                generation: claim.generation,
                sequence,
            }),
        };
        // The leader may be killed between the snapshot and its record.
        if !self.one_in(12) {
            let id = entry.id.clone();
            claim.status.last =
                Some(LastBackup { id, time: clock, ended_at: clock, cluster_id: cluster_id.clone() });
            claim.status.is_lost = false;
            if is_consistent {
                claim.status.error.clear();
            }
        }
        self.snapshots.push(Snapshot {
            entry,
            content: claim.content,
            is_consistent,
            cluster_id,
            made_at: self.now,
            damaged_at: None,
            removed_at: None,
        });
    }

    fn check_and_prune(
        &mut self,
        cluster: &mut Cluster,
        clock: Timestamp,
        is_production: bool,
    ) -> Result<(), Violation> {
        let is_checked = self.keeps(BrokenRule::CheckFirst);
        let listing = self.list_with(cluster, clock, |snapshot| is_checked && snapshot.damaged_at.is_some());
        let claims = Vec::from_iter(cluster.claims.iter().map(Claim::describe));
        let facts = PruningFacts {
            listing: &listing,
            earlier: &cluster.inventory,
            claims: &claims,
            awaited: &HashSet::new(),
        };
        let mut plan = facts.plan(self.retention, clock);
        cluster.inventory = plan.inventory;
        cluster.pruned_at = Some(clock);
        cluster.checked_at = self.now;
        if self.keeps(BrokenRule::LostBackupIsRepeated) {
            for claim in &mut cluster.claims {
                claim.status.is_lost =
                    claim.status.last.as_ref().is_some_and(|it| plan.lost.contains(&it.id));
            }
        }
        // The leader may be killed half way.
        if self.one_in(8) {
            plan.expired.truncate(plan.expired.len() / 2);
        }
        if is_production {
            plan.expired.iter().try_for_each(|id| self.judge_expiry(cluster, id))?;
        }
        for snapshot in self.snapshots.iter_mut().filter(|it| plan.expired.contains(&it.entry.id)) {
            snapshot.removed_at = Some(self.now);
        }
        let is_hidden =
            |it: &Snapshot| it.damaged_at.is_some() && !cluster.inventory.is_damaged(&it.entry.id);
        if self.snapshots.iter().filter(|it| it.is_listed()).any(is_hidden) {
            return Err(Violation::DamagedBackupIsListedAsGood);
        }
        Ok(())
    }

    /// The last good backup of deleted data lasts for the months of the retention. A wrong clock may add two months.
    fn judge_expiry(&self, cluster: &Cluster, id: &str) -> Result<(), Violation> {
        let expired = self.snapshots.iter().find(|it| it.entry.id == id).expect("it was listed");
        let is_good = |it: &&Snapshot| {
            it.content.data == expired.content.data
                && cluster.ids.contains(&it.cluster_id)
                && it.is_listed()
                && it.is_consistent
                && it.damaged_at.is_none()
        };
        if self.snapshots.iter().rfind(is_good).is_none_or(|last_good| last_good.entry.id != id) {
            return Ok(());
        }
        let months = self.retention.monthly.saturating_sub(1 + 2 * self.clock_jumps);
        let is_early = cluster.claims.iter().any(|claim| claim.content.data == expired.content.data)
            || self.now.duration_since(expired.made_at)
                < SHORTEST_MONTH * i32::try_from(months).expect("they are few");
        if is_early { Err(Violation::LastGoodBackupExpires) } else { Ok(()) }
    }

    /// Nobody can know of a loss before the next check.
    pub(super) fn judge_protection(&self) -> Result<(), Violation> {
        let cluster = &self.production;
        let is_unknown = |time: Option<Timestamp>| time.is_none_or(|time| time >= cluster.checked_at);
        for claim in &cluster.claims {
            let protects = |it: &Snapshot| {
                it.content.data == claim.content.data
                    && it.is_consistent
                    && self.now.duration_since(it.made_at) <= MAX_BACKUP_AGE
                    && is_unknown(it.damaged_at)
                    && is_unknown(it.removed_at)
            };
            let gap = claim.status.find_gap();
            let is_healthy = if self.keeps(BrokenRule::NoBackupIsUnprotected) {
                gap.is_none()
            } else {
                !gap.is_some_and(ProtectionGap::is_fault)
            };
            if is_healthy && !self.snapshots.iter().any(protects) {
                return Err(Violation::UnprotectedClaimIsHealthy);
            }
            let has_waited = self.now.duration_since(claim.started_at) > SignedDuration::from_hours(1);
            if gap == Some(ProtectionGap::NoBackup) && has_waited && cluster.role == TargetRole::Writer {
                return Err(Violation::FirstBackupIsLate);
            }
        }
        Ok(())
    }
}
