//! What users of a simulation do with claims and with the cluster, and the judge of the copy that a pod then gets.

use xebec_volume_records::lineage::Generation;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::BackupChoice;

use super::Violation;
use super::broken_rules::BrokenRule;
use super::world::{Claim, Content, Folder, NODES, Snapshot, World};
use crate::newest_copy::{CopyChoice, CopyDoubt, CopyFacts, FoundCopy};

impl Claim {
    fn leave_folder(&self, moved_to: Option<&str>) -> Folder {
        let copy = FoundCopy {
            node: self.node.to_owned(),
            claim_uid: self.uid.clone(),
            generation: self.generation,
            moved_to: moved_to.map(str::to_owned),
            is_replicated: false,
        };
        Folder { origin_uid: self.origin_uid.clone(), copy, content: self.content }
    }
}

impl World {
    fn find_claim(&self, name: &str) -> Option<usize> {
        self.production.claims.iter().position(|claim| claim.name == name)
    }

    pub(super) fn create_claim(&mut self, name: &'static str) {
        if self.find_claim(name).is_some() {
            return;
        }
        let number = self.next_number();
        let uid = format!("uid-{number}");
        let claim = Claim {
            name,
            origin_uid: if self.keeps(BrokenRule::NameIsNoIdentity) { uid.clone() } else { name.to_owned() },
            uid,
            generation: Generation::default(),
            node: self.pick(&NODES).expect("there are three"),
            status: BackupStatus::default(),
            created_at: self.clock(),
            started_at: self.now,
            content: Content { data: number, write: number },
        };
        self.production.claims.push(claim);
    }

    pub(super) fn write(&mut self, name: &str) {
        if let Some(index) = self.find_claim(name) {
            self.production.claims[index].content.write = self.next_number();
        }
    }

    pub(super) fn move_claim(&mut self, name: &str) {
        let node = self.pick(&NODES).expect("there are three");
        let Some(index) = self.find_claim(name) else { return };
        let claim = &mut self.production.claims[index];
        if claim.node != node {
            self.folders.push(claim.leave_folder(Some(node)));
            claim.node = node;
            claim.generation.moves += 1;
        }
    }

    pub(super) fn delete_claim(&mut self, name: &str) {
        let Some(index) = self.find_claim(name) else { return };
        let claim = self.production.claims.remove(index);
        self.folders.push(claim.leave_folder(None));
        self.production.deleted.retain(|earlier| earlier.name != name);
        self.production.deleted.push(claim);
    }

    pub(super) fn undo_deletion(&mut self, name: &str) {
        let Some(deleted) = self.production.deleted.iter().find(|it| it.name == name).cloned() else {
            return;
        };
        let is_kept = |it: &Folder| it.copy.claim_uid == deleted.uid && it.copy.moved_to.is_none();
        let (Some(index), None) = (self.folders.iter().position(is_kept), self.find_claim(name)) else {
            return;
        };
        let folder = self.folders.remove(index);
        let uid = format!("uid-{}", self.next_number());
        self.production.claims.push(Claim {
            origin_uid: if self.keeps(BrokenRule::UndoKeepsOrigin) { folder.origin_uid } else { uid.clone() },
            uid,
            generation: Generation { earlier_volumes: folder.copy.generation.earlier_volumes + 1, moves: 0 },
            node: find_node(&folder.copy),
            status: BackupStatus::default(),
            created_at: self.clock(),
            started_at: self.now,
            content: folder.content,
            ..deleted
        });
    }

    pub(super) fn expire_folder(&mut self) {
        if !self.folders.is_empty() {
            self.folders.remove(0);
        }
    }

    /// `xctl volume restore CLAIM`. The user gives up the folder, but has chosen no backup.
    pub(super) fn restore_claim(&mut self, name: &str) -> Result<(), Violation> {
        let Some(index) = self.find_claim(name) else { return Ok(()) };
        let claim = self.production.claims[index].clone();
        let listing = self.list(&self.production, self.clock());
        let data = claim.describe();
        let chosen = listing.choose(&BackupChoice::Named(name.to_owned()), &data, |_| Some(data.clone()));
        let Ok(chosen) = chosen else { return Ok(()) };
        let snapshot = self.find_snapshot(&chosen.backup.id);
        // A claim without any backup of its own is meant to get that of an earlier one with its name.
        if self.snapshots.iter().any(|it| it.is_listed() && it.content.data == claim.content.data) {
            self.judge_backup(&claim, snapshot)?;
        }
        if snapshot.damaged_at.is_none() {
            self.write(name);
        }
        Ok(())
    }

    /// The masters are lost, and some nodes with them. Others answer late.
    pub(super) fn restore_cluster(&mut self) -> Result<(), Violation> {
        let saved = self.saved_objects.clone();
        let Some(objects) = self.pick(&saved) else { return Ok(()) };
        self.folders.extend(self.production.claims.iter().map(|claim| claim.leave_folder(None)));
        let mut silent_nodes = Vec::new();
        for node in NODES {
            if self.one_in(4) {
                self.folders.retain(|folder| folder.copy.node != node);
            } else if self.one_in(3) {
                silent_nodes.push(node.to_owned());
            }
        }
        self.production = self.found_cluster(objects);
        self.saved_objects.clear();
        self.may_rehearsal_write = true;
        for claim in std::mem::take(&mut self.production.claims) {
            self.events.push(format!("  {claim:?}"));
            let started = self.find_data(claim, &silent_nodes)?;
            self.production.claims.extend(started);
        }
        Ok(())
    }

    /// Returns the claim once its pod starts.
    fn find_data(&mut self, mut claim: Claim, silent_nodes: &[String]) -> Result<Option<Claim>, Violation> {
        // The node that the volume names must answer in any case.
        let silent_nodes = Vec::from_iter(silent_nodes.iter().filter(|node| *node != claim.node).cloned());
        let is_seen = |it: &&Folder| {
            let is_named = it.copy.node == claim.node && it.copy.claim_uid == claim.uid;
            it.origin_uid == claim.origin_uid
                && !silent_nodes.contains(&it.copy.node)
                && (is_named || self.keeps(BrokenRule::AskAllNodes))
        };
        let listing = self.list(&self.production, self.clock());
        let backup = listing.choose_own(&claim.describe()).ok().map(|chosen| chosen.backup);
        let facts = CopyFacts {
            copies: self.folders.iter().filter(is_seen).map(|folder| folder.copy.clone()).collect(),
            silent_nodes: if self.keeps(BrokenRule::WaitForSilentNodes) { silent_nodes } else { Vec::new() },
            backup: backup.and_then(|backup| Some(backup.lineage.as_ref()?.generation)),
        };
        self.events.push(format!("  {facts:?}"));
        match facts.choose(claim.generation) {
            CopyChoice::Wait(CopyDoubt::SilentNode(_)) => return self.find_data(claim, &[]),
            CopyChoice::Wait(_) | CopyChoice::Nothing => return Ok(None),
            CopyChoice::Folder(copy) => {
                let index =
                    self.folders.iter().position(|folder| folder.copy == *copy).expect("it was found");
                let content = self.folders.remove(index).content;
                self.judge_content(&claim, content)?;
                claim = Claim { node: find_node(copy), generation: copy.generation, content, ..claim };
            }
            CopyChoice::Backup(generation) => {
                let snapshot = self.find_snapshot(&backup.expect("it was found").id);
                if snapshot.damaged_at.is_some() {
                    return Ok(None);
                }
                self.judge_backup(&claim, snapshot)?;
                claim = Claim { generation, content: snapshot.content, ..claim };
            }
        }
        let is_newer =
            |it: &Folder| it.content.data == claim.content.data && it.content.write > claim.content.write;
        if self.folders.iter().any(is_newer) {
            return Err(Violation::PodStartsOnOlderCopy);
        }
        claim.content.write = self.next_number();
        Ok(Some(claim))
    }

    fn find_snapshot(&self, id: &str) -> &Snapshot {
        self.snapshots.iter().find(|snapshot| snapshot.entry.id == id).expect("it was listed")
    }

    /// The newest backup that production has reason to trust.
    fn find_newest_good(&self, claim: &Claim) -> Option<&Snapshot> {
        self.snapshots.iter().rfind(|it| {
            it.content.data == claim.content.data
                && it.is_listed()
                && it.is_consistent
                && self.production.ids.contains(&it.cluster_id)
                && !self.production.inventory.is_damaged(&it.entry.id)
        })
    }

    fn judge_content(&self, claim: &Claim, content: Content) -> Result<(), Violation> {
        if content.data != claim.content.data {
            return Err(Violation::PodStartsOnOtherData);
        }
        match self.find_newest_good(claim) {
            Some(newest) if newest.content.write > content.write => Err(Violation::PodStartsOnOlderCopy),
            _ => Ok(()),
        }
    }

    fn judge_backup(&self, claim: &Claim, chosen: &Snapshot) -> Result<(), Violation> {
        self.judge_content(claim, chosen.content)?;
        if self.find_newest_good(claim).is_none() {
            Ok(())
        } else if !self.production.ids.contains(&chosen.cluster_id) {
            Err(Violation::PodStartsOnOtherData)
        } else if chosen.is_consistent {
            Ok(())
        } else {
            Err(Violation::PodStartsOnTwoInstants)
        }
    }
}

fn find_node(copy: &FoundCopy) -> &'static str {
    NODES.into_iter().find(|node| *node == copy.node).expect("it is one of them")
}
