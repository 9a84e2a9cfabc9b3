//! Explains a claim that lacks a good backup, or that is being restored from one. Its PersistentVolume says so.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::human_duration;
use xebec_volume_records::volume_backup::BackupStatus;
use xebec_volume_records::volume_restore::{RestoreOrder, RestorePhase};
use xebec_volume_rules::backup_policy::is_scheduled;

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::inline_message;

pub(crate) fn explain_problem(facts: &ClusterFacts, claim: &Object, volume: &Object) -> Option<Explanation> {
    if !is_scheduled(claim) {
        return None;
    }
    let status = BackupStatus::from_volume(volume);
    let problem = status.problem()?;
    let newest = match &status.last {
        Some(last) => {
            format!("Its newest backup is {} old.", human_duration(facts.now - last.time.as_second()))
        }
        None => "It has no backup.".to_owned(),
    };
    let command = facts.command(claim.namespace(), format!("volume backup {}", claim.name()));
    let explanation =
        Explanation::unhealthy(claim, format!("is at risk: {}.", inline_message(problem))).reason(newest);
    Some(explanation.fix(format!("Once that is mended, {command} makes one at once.")))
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
        "The leader keeps asking its node.".to_owned()
    } else {
        let command =
            facts.command(claim.namespace(), format!("volume restore {} --from BACKUP", claim.name()));
        format!("The leader tries again; {command} chooses another backup.")
    };
    explanation.reason(format!("The last attempt has failed: {}.", inline_message(&order.error))).fix(fix)
}
