//! Judges a cluster by the status of its masters, for `cluster status` and `why cluster`.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures::future::{BoxFuture, select_ok};
use tokio::time::timeout;
use xebec_client::{Channel, Client, Server};
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{ClusterStatusRequest, ClusterStatusResponse, MasterStatus};
use xebec_why::{Explanation, ObjectHealth};

use crate::Session;

/// How long a dead master delays the status of a cluster without a majority.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// How well a cluster is, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterCondition {
    /// All masters are well.
    Healthy,
    /// A master has a problem, and the cluster would survive that of another one.
    Degraded,
    /// A master has a problem, and that of another one would stop all writes.
    NoSpare,
    /// There is no leader or no majority, or the store refuses to grow.
    CannotWrite,
}

impl ClusterCondition {
    /// The exit code of `cluster status`.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Healthy | Self::Degraded => 0,
            Self::CannotWrite => 1,
            Self::NoSpare => 2,
        }
    }
}

/// The verdict on a cluster's masters.
pub struct ClusterDiagnosis {
    /// How well they are.
    pub condition: ClusterCondition,
    /// Why, and what to do.
    pub explanation: Explanation,
}

/// Asks a master for the members of the cluster. One that is unwell or sees no majority may have an outdated view,
/// so the answer of a sound one goes first.
pub fn fetch_status(session: &Session) -> BoxFuture<'_, Result<ClusterStatusResponse>> {
    Box::pin(async move {
        let client = &session.client;
        let status = client.call_service(true, request_status).await?;
        let servers = client.servers();
        if is_from_sound_master(&status) || servers.len() < 2 {
            return Ok(status);
        }
        // The client does not say which address has answered, so that one is asked again.
        let answers = servers.into_iter().map(|server| Box::pin(ask_sound_master(client, server)));
        Ok(select_ok(answers).await.map_or(status, |(sound, _)| sound))
    })
}

/// Fails unless this master is well, and sees a leader and a majority.
async fn ask_sound_master(client: &Client, server: Server) -> Result<ClusterStatusResponse> {
    let client = client.patient(Some(server));
    let channel = timeout(CONNECT_TIMEOUT, client.channel()).await??;
    let status = timeout(client.settings().attempt_timeout, request_status(channel)).await??;
    ensure!(is_from_sound_master(&status), "master {} may have an outdated view", status.answered_by);
    Ok(status)
}

async fn request_status(channel: Channel) -> Result<ClusterStatusResponse, tonic::Status> {
    Ok(ClusterClient::new(channel).status(ClusterStatusRequest {}).await?.into_inner())
}

/// Whether the master that has answered is well, and sees a leader and a majority.
pub fn is_from_sound_master(status: &ClusterStatusResponse) -> bool {
    let answering = status.masters.iter().find(|master| master.name == status.answered_by);
    has_leader_and_majority(status) && answering.and_then(problem).is_none()
}

/// A follower still names its last leader for a moment after that has died, so the name alone says too little.
fn has_leader_and_majority(status: &ClusterStatusResponse) -> bool {
    let voters = status.masters.iter().filter(|master| master.voter);
    let reachable = voters.clone().filter(|master| master.reachable).count();
    !status.leader.is_empty() && reachable > voters.count() / 2
}

/// What is wrong with a master.
pub fn problem(master: &MasterStatus) -> Option<&str> {
    Some(master.problem.as_str()).filter(|problem| !problem.is_empty())
}

/// Judges the masters by their status.
pub fn diagnose(status: &ClusterStatusResponse) -> ClusterDiagnosis {
    let voters = status.masters.iter().filter(|master| master.voter);
    let all = voters.clone().count();
    let healthy = voters.filter(|master| problem(master).is_none()).count();
    let problems = status
        .masters
        .iter()
        .filter_map(|master| Some(format!("master {} {}", master.name, problem(master)?)));
    let problems = problems.collect::<Vec<_>>().join(", and ");
    let because = if problems.is_empty() { String::new() } else { format!(", because {problems}") };
    let repair = "Check the log and the disk of each such master, and replace a lost one with \
                  `xctl cluster remove-master`.";
    let (condition, reason, fix) = if !has_leader_and_majority(status) {
        let lack = if status.leader.is_empty() { "leader" } else { "majority" };
        let fix = "Start a majority of the masters; if those are lost for good, run `xebec recover` on the last one.";
        (
            ClusterCondition::CannotWrite,
            format!("The cluster cannot write: it has no {lack}{because}."),
            Some(fix),
        )
    } else if !status.growth_refusal.is_empty() {
        (
            ClusterCondition::CannotWrite,
            format!("The cluster takes no new objects, because {}.", status.growth_refusal),
            None,
        )
    } else if problems.is_empty() {
        let masters = if all == 1 {
            "its only master is well".to_owned()
        } else {
            format!("all {all} masters are well")
        };
        (
            ClusterCondition::Healthy,
            format!("The cluster is healthy: {} leads, and {masters}.", status.leader),
            None,
        )
    } else if healthy == all || healthy > all / 2 + 1 {
        (ClusterCondition::Degraded, format!("The cluster works, but {problems}."), Some(repair))
    } else {
        (
            ClusterCondition::NoSpare,
            format!("The cluster works, but has no master to spare{because}."),
            Some(repair),
        )
    };
    let is_healthy = condition == ClusterCondition::Healthy && status.backup_problems == 0;
    let mut reasons = vec![reason];
    let mut fixes = Vec::from_iter(fix.map(str::to_owned));
    if status.backup_problems > 0 {
        reasons.push(match status.backup_problems {
            1 => "A scheduled backup has failed or is overdue.".to_owned(),
            count => format!("{count} scheduled backups have failed or are overdue."),
        });
        fixes.push("`xctl backups status` says which, and why.".to_owned());
    } else if status.unprotected_claims > 0 {
        reasons.push(match status.unprotected_claims {
            1 => "A claim is unprotected: it has no recent backup.".to_owned(),
            count => format!("{count} claims are unprotected: they have no recent backup."),
        });
        fixes.push("`xctl backups status` says how to protect them.".to_owned());
    }
    ClusterDiagnosis {
        condition,
        explanation: Explanation {
            subject: "cluster".to_owned(),
            health: if is_healthy { ObjectHealth::Healthy } else { ObjectHealth::Unhealthy },
            reasons,
            fixes,
            missing_log: None,
            suspect_revision: None,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn master_with_a_problem_is_not_the_last_word() {
        let master = |name: &str, problem: &str| MasterStatus {
            name: name.to_owned(),
            problem: problem.to_owned(),
            voter: true,
            reachable: true,
            ..MasterStatus::default()
        };
        let answer_of = |name: &str| ClusterStatusResponse {
            masters: vec![master("m1", "cannot write to its disk"), master("m2", ""), master("m3", "")],
            leader: name.to_owned(),
            answered_by: name.to_owned(),
            ..ClusterStatusResponse::default()
        };
        assert!(!is_from_sound_master(&answer_of("m1")));
        assert!(is_from_sound_master(&answer_of("m2")));
    }

    #[test]
    fn each_condition_has_its_sentence_and_exit_code() {
        let describe = |masters: usize, silent: usize, leader: &str, growth_refusal: &str| {
            let master = |number| MasterStatus {
                name: format!("m{number}"),
                voter: true,
                reachable: number + silent <= masters,
                problem: if number + silent <= masters { "" } else { "does not answer" }.to_owned(),
                ..MasterStatus::default()
            };
            let masters = (1..=masters).map(master).collect();
            let leader = leader.to_owned();
            let growth_refusal = growth_refusal.to_owned();
            let ClusterDiagnosis { condition, explanation } = diagnose(&ClusterStatusResponse {
                masters,
                leader,
                growth_refusal,
                ..ClusterStatusResponse::default()
            });
            format!("{} {}", condition.exit_code(), explanation.reasons[0])
        };
        let lines = [
            describe(1, 0, "m1", ""),
            describe(3, 0, "m1", ""),
            describe(5, 1, "m1", ""),
            describe(3, 1, "m1", ""),
            describe(3, 2, "", ""),
            describe(3, 2, "m3", ""),
            describe(2, 1, "m1", ""),
            describe(3, 0, "m1", "its store is full"),
        ];
        expect_test::expect![[r#"
            0 The cluster is healthy: m1 leads, and its only master is well.
            0 The cluster is healthy: m1 leads, and all 3 masters are well.
            0 The cluster works, but master m5 does not answer.
            2 The cluster works, but has no master to spare, because master m3 does not answer.
            1 The cluster cannot write: it has no leader, because master m2 does not answer, and master m3 does not answer.
            1 The cluster cannot write: it has no majority, because master m2 does not answer, and master m3 does not answer.
            1 The cluster cannot write: it has no majority, because master m2 does not answer.
            1 The cluster takes no new objects, because its store is full."#]]
        .assert_eq(&lines.join("\n"));
    }
}
