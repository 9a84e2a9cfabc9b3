//! Explains a claim whose replicated volume serves no pod, or would not survive the loss of a node.

use xebec_apimachinery::object::Object;
use xebec_model::condition;
use xebec_model::persistent_volume_claim::spec::VOLUME_NAME;
use xebec_model::storage::claim_names;
use xebec_volume_records::replication::{CopySide, CopyState, CopyWait, ReplicatedVolume};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::inline_message;

struct ReplicatedClaim<'a> {
    facts: &'a ClusterFacts,
    claim: &'a Object,
    stored: ReplicatedVolume,
}

/// Explains a pod that has a volume with no copy that can serve.
pub(crate) fn explain_pod(facts: &ClusterFacts, pod: &Object) -> Option<Explanation> {
    let claims =
        claim_names(pod).filter_map(|name| facts.find("PersistentVolumeClaim", pod.namespace(), &name));
    let outage =
        claims.filter_map(|claim| ReplicatedClaim::find(facts, claim)).find_map(|it| it.explain_outage())?;
    Some(Explanation::unhealthy(pod, "is waiting for its volume.").caused_by(outage))
}

/// The node on which a pod starts again, if all its claims are replicated and have a copy that can serve.
pub(crate) fn find_successor_node(facts: &ClusterFacts, pod: &Object) -> Option<String> {
    let mut successor = None;
    for name in claim_names(pod) {
        let replicated =
            ReplicatedClaim::find(facts, facts.find("PersistentVolumeClaim", pod.namespace(), &name)?)?;
        let side = CopySide::BOTH.into_iter().find(|side| replicated.can_serve(*side))?;
        successor = Some(replicated.node(side).to_owned());
    }
    successor
}

/// `None` if the claim is of another class, or has two current and equal copies.
pub(crate) fn explain_claim(facts: &ClusterFacts, claim: &Object) -> Option<Explanation> {
    let replicated = ReplicatedClaim::find(facts, claim)?;
    replicated
        .explain_outage()
        .or_else(|| replicated.explain_single_copy())
        .or_else(|| replicated.explain_difference())
}

impl<'a> ReplicatedClaim<'a> {
    fn find(facts: &'a ClusterFacts, claim: &'a Object) -> Option<Self> {
        let volume = facts.find("PersistentVolume", "", VOLUME_NAME.get(claim))?;
        Some(Self { facts, claim, stored: ReplicatedVolume::from_volume(volume)? })
    }

    fn node(&self, side: CopySide) -> &str {
        &self.stored.member(side).node
    }

    fn is_down(&self, side: CopySide) -> bool {
        let node = self.facts.find("Node", "", self.node(side));
        self.facts.has_kind("Node") && !node.is_some_and(|node| condition::is_true(node, "Ready"))
    }

    fn has_lost_data(&self, side: CopySide) -> bool {
        self.stored.member(side).report.wait == Some(CopyWait::LostData)
    }

    /// Each node waits for the other one to fill it.
    fn lacks_both_copies(&self) -> bool {
        CopySide::BOTH.into_iter().all(|side| {
            let report = &self.stored.member(side).report;
            report.wait == Some(CopyWait::PeerToGoOnAlone)
                && !report.is_usable
                && !self.stored.record.is_current(side)
        })
    }

    fn can_serve(&self, side: CopySide) -> bool {
        self.stored.record.is_current(side) && !self.is_down(side) && !self.has_lost_data(side)
    }

    /// A clause about one copy.
    fn describe(&self, side: CopySide) -> String {
        let node = self.node(side);
        let report = &self.stored.member(side).report;
        match self.stored.state(side) {
            CopyState::Current if self.is_down(side) => {
                format!("node {node}, which has a current copy, is not ready")
            }
            _ if self.is_down(side) => format!("node {node} is not ready"),
            _ if !report.error.is_empty() => {
                format!("node {node} reports: {}", inline_message(&report.error))
            }
            _ if self.has_lost_data(side) => format!("the copy on node {node} is lost or damaged"),
            CopyState::Stale if report.is_usable => format!("the copy on node {node} may lack writes"),
            CopyState::Stale => format!("node {node} has no whole copy"),
            state => format!("the copy on node {node} is {state}"),
        }
    }

    fn advise(&self, side: CopySide) -> String {
        let node = self.node(side);
        let member = self.stored.member(side);
        if self.is_down(side) {
            format!("Start node {node}.")
        } else if !member.report.error.is_empty() {
            format!("Correct that on node {node}.")
        } else if self.has_lost_data(side) || self.lacks_both_copies() {
            let option =
                if self.stored.record.is_current(side) { String::new() } else { format!(" --node {node}") };
            format!(
                "`xctl volume restore -n {} {}{option}` brings a backup back.",
                self.claim.namespace(),
                self.claim.name()
            )
        } else if member.report.wait == Some(CopyWait::PeerToReturn) {
            let peer = self.node(side.peer());
            format!(
                "Check that node {peer} has its copy, and reaches TCP port {} of node {node}.",
                member.port
            )
        } else {
            "Wait until the copies are equal.".to_owned()
        }
    }

    fn explain_outage(&self) -> Option<Explanation> {
        let primary = self.stored.record.primary();
        let mut sides = [primary, primary.peer()];
        if sides.into_iter().any(|side| self.can_serve(side)) {
            return None;
        }
        sides.sort_by_key(|side| !self.is_down(*side));
        let [first, second] = sides.map(|side| self.describe(side));
        let summary = format!("has no copy that can serve: {first}, and {second}.");
        let mut outage = Explanation::unhealthy(self.claim, summary).fix(self.advise(sides[0]));
        for side in sides {
            let needs_decision = self.is_down(side.peer()) || !self.stored.can_recover_from(side.peer());
            if needs_decision
                && !self.is_down(side)
                && self.stored.clone().accept_loss(self.node(side)).is_ok()
            {
                outage = outage.fix(format!(
                    "If the copy on node {} is gone for good, `xctl volume accept-loss -n {} {} {}` goes on without the \
                     writes that only it has.",
                    self.node(side.peer()),
                    self.claim.namespace(),
                    self.claim.name(),
                    self.node(side),
                ));
            }
        }
        Some(outage)
    }

    fn explain_difference(&self) -> Option<Explanation> {
        let differing_kibibytes = self.stored.comparison.differing_bytes >> 10;
        if differing_kibibytes == 0 {
            return None;
        }
        let primary = &self.stored.primary().node;
        let peer = &self.stored.peer().node;
        let summary = format!(
            "has copies that have differed in {differing_kibibytes} KiB, so a disk of node {primary} or {peer} may be failing."
        );
        Some(Explanation::unhealthy(self.claim, summary).fix(format!(
            "Check the application's data. If it is sound, `xctl volume compare -n {} {} --repair` gives node {peer} the \
             same, and ends this report.",
            self.claim.namespace(),
            self.claim.name(),
        )))
    }

    fn explain_single_copy(&self) -> Option<Explanation> {
        let weak = CopySide::BOTH.into_iter().find(|side| !self.can_serve(*side))?;
        let summary = format!(
            "would not survive the loss of node {}: {}.",
            self.node(weak.peer()),
            self.describe(weak)
        );
        Some(Explanation::unhealthy(self.claim, summary).fix(self.advise(weak)))
    }
}
