//! Explains a claim that lacks a good backup, is being restored from one, or waits for a move.
//! Its PersistentVolume says so.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::human_duration;
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::operation::VolumeOperation;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{RestoreOrder, RestorePhase};
use xebec_volume_rules::backup_policy::is_scheduled;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::inline_message;

pub(crate) fn explain_problem(facts: &ClusterFacts, claim: &Object, volume: &Object) -> Option<Explanation> {
    match VolumeOperation::from_volume(volume) {
        Some(VolumeOperation::Move { target, obstacle: Some(obstacle), .. }) => {
            let summary = format!("does not move to node {target} yet: {}.", inline_message(&obstacle));
            let fix = "Let the pod's disruption budget allow an eviction, or cancel the move. Backups go on meanwhile.";
            Some(Explanation::unhealthy(claim, summary).fix(fix))
        }
        Some(unreadable @ VolumeOperation::Unreadable) => Some(Explanation::unhealthy(
            claim,
            format!("is closed to pods: {}.", unreadable.describe_obstacle()),
        )),
        _ => explain_gap(facts, claim, volume),
    }
}

fn explain_gap(facts: &ClusterFacts, claim: &Object, volume: &Object) -> Option<Explanation> {
    if !is_scheduled(claim) {
        return None;
    }
    let status = BackupStatus::from_volume(volume);
    let gap = status.find_gap()?;
    let newest = status.last.as_ref().map(|last| {
        format!("Its newest backup is {} old.", human_duration(facts.now - last.time.as_second()))
    });
    let command = facts.command(claim.namespace(), format!("volume backup {}", claim.name()));
    if gap.is_fault() {
        let explanation =
            Explanation::unhealthy(claim, format!("is at risk: {}.", inline_message(&gap.to_string())));
        let explanation = explanation.reason(newest.unwrap_or_else(|| "It has no backup.".to_owned()));
        return Some(explanation.fix(format!("Once that is mended, {command} makes one at once.")));
    }
    // Another class may have backups of its own.
    folder_node(volume)?;
    let fix =
        format!("With backups enabled, which `xctl backups status` shows, {command} makes one at once.");
    let explanation =
        Explanation::healthy(claim, "is bound.").with_doubt(&format!("it is unprotected: {gap}"), fix);
    Some(explanation.reason_if_some(newest))
}

pub(crate) fn explain_restore(facts: &ClusterFacts, claim: &Object, order: &RestoreOrder) -> Explanation {
    let summary = match order.phase {
        RestorePhase::Checking => "may lack its data, because the cluster was restored.".to_owned(),
        RestorePhase::Replacing => {
            "is being restored from a backup, which its node puts in place.".to_owned()
        }
        RestorePhase::Stopping => {
            "is being restored from a backup, and waits for its pods to stop.".to_owned()
        }
        _ if order.total_bytes > 0 => {
            let percent = u128::from(order.copied_bytes) * 100 / u128::from(order.total_bytes);
            format!("is being restored from a backup: {percent}% are copied.")
        }
        _ => "is being restored from a backup.".to_owned(),
    };
    let explanation = Explanation::unhealthy(claim, summary);
    if order.error.is_empty() {
        return explanation.fix("Check again in a moment.");
    }
    let fix = if order.phase == RestorePhase::Checking {
        "The leader keeps asking the nodes.".to_owned()
    } else {
        let command =
            facts.command(claim.namespace(), format!("volume restore {} --from BACKUP", claim.name()));
        format!("The leader tries again; {command} chooses another backup.")
    };
    explanation.reason(format!("The last attempt has failed: {}.", inline_message(&order.error))).fix(fix)
}
