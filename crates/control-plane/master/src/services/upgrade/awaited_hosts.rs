//! Finds the masters and nodes that an upgrade waits for. Pure.
//!
//! The upgrade leads to the latest release that any host runs. So a master that is itself behind refuses to finish it,
//! and does not take the previous upgrade for the one that is meant.

use xebec_apimachinery::excerpt::list_names;
use xebec_model::abilities::agent_version;
use xebec_model::node;
use xebec_raft::{FeatureLevel, MemberAnswer, MemberStatus};
use xebec_state::{State, json_scan};

use super::HostReadiness;

/// The names of the hosts that keep an upgrade from its end.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct AwaitedHosts {
    pub(super) earlier_masters: Vec<String>,
    pub(super) silent_masters: Vec<String>,
    /// A node counts with the release that it has last reported, even while it is down.
    pub(super) earlier_nodes: Vec<String>,
}

impl AwaitedHosts {
    /// `None` if no upgrade is unfinished.
    pub(crate) fn find(state: &State, answers: &[(MemberStatus, MemberAnswer)]) -> Option<Self> {
        let mut masters = Vec::new();
        let mut silent_masters = Vec::new();
        for (status, answer) in answers {
            let name = status.member.name.as_str();
            if let MemberAnswer::Report(report) = answer {
                masters.push((name, level_of(&report.version)));
            } else {
                silent_masters.push(name.to_owned());
            }
        }
        let nodes = Vec::from_iter(node_levels(state));
        let levels = masters.iter().chain(&nodes).map(|(_, level)| *level);
        let target = levels.fold(FeatureLevel::SUPPORTED, Ord::max);
        if FeatureLevel::from_state(state) >= target {
            return None;
        }
        let earlier = |hosts: &[(&str, FeatureLevel)]| -> Vec<String> {
            hosts.iter().filter(|(_, level)| *level < target).map(|(name, _)| (*name).to_owned()).collect()
        };
        Some(Self { earlier_masters: earlier(&masters), silent_masters, earlier_nodes: earlier(&nodes) })
    }

    pub(crate) fn readiness(&self) -> HostReadiness {
        if !self.earlier_masters.is_empty() || !self.earlier_nodes.is_empty() {
            HostReadiness::Earlier
        } else if self.silent_masters.is_empty() {
            HostReadiness::Upgraded
        } else {
            HostReadiness::Unknown
        }
    }

    /// Why the upgrade cannot be finished now, and what to do. `None` if it can.
    pub(super) fn refusal(&self) -> Option<String> {
        let obstacles = [
            (&self.earlier_masters, "these masters run an earlier release", "upgrade them"),
            (
                &self.silent_masters,
                "these masters do not answer",
                "start them, or remove them with `xctl cluster remove-master`",
            ),
            (
                &self.earlier_nodes,
                "these nodes run an earlier release",
                "upgrade them, or remove them with `xctl delete node`",
            ),
        ];
        let present = obstacles.into_iter().filter(|(names, ..)| !names.is_empty());
        let sentences =
            Vec::from_iter(present.map(|(names, why, fix)| format!("{why}: {}: {fix}", list_names(names))));
        (!sentences.is_empty()).then(|| format!("cannot finish the upgrade: {}", sentences.join("; ")))
    }
}

/// A version that cannot be read counts as the earliest.
fn level_of(version: &str) -> FeatureLevel {
    FeatureLevel::from_version(version).unwrap_or(FeatureLevel::INITIAL)
}

/// Leaves out the Nodes that no agent of Xebec has registered.
fn node_levels(state: &State) -> impl Iterator<Item = (&str, FeatureLevel)> {
    state.list(node::KIND.plural, None).filter_map(|(_, name, entry)| {
        let path = node::status::node_info::CONTAINER_RUNTIME_VERSION.path().iter().copied();
        let version = agent_version(json_scan::plain_text(&entry.value, path)?)?;
        Some((name.as_str(), level_of(version)))
    })
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::json;
    use xebec_raft::Member;
    use xebec_raft::proto::v1::HealthReport;
    use xebec_state::{Key, Transaction};

    use super::*;
    use xebec_apiserver::store::put_json;

    const OWN: &str = env!("CARGO_PKG_VERSION");
    const EARLIER: &str = "0.3.0-dev";
    const LATER: &str = "99.0.0";

    /// A master without a version is silent, and a Node without one has no agent.
    fn judge(level: FeatureLevel, masters: &[&str], nodes: &[&str]) -> String {
        let mut operations = vec![level.to_operation()];
        for (number, version) in (1..).zip(nodes) {
            let runtime = if version.is_empty() { String::new() } else { format!("xebec://{version}") };
            let node = json!({"status": {"nodeInfo": {"containerRuntimeVersion": runtime}}});
            operations.push(put_json(Key::new("nodes", "", &format!("n{number}")), &node));
        }
        let mut state = State::default();
        state.apply(&Transaction { operations, ..Transaction::default() }, 0);
        let answers = (1..).zip(masters).map(|(raft_id, version)| {
            let member = Member { name: format!("m{raft_id}"), ..Member::default() };
            let report = HealthReport { version: (*version).to_owned(), ..HealthReport::default() };
            let answer = if version.is_empty() { MemberAnswer::Silent } else { MemberAnswer::Report(report) };
            (MemberStatus { raft_id, member, voter: true, matched_index: None }, answer)
        });
        match AwaitedHosts::find(&state, &Vec::from_iter(answers)) {
            Some(hosts) => {
                format!("{:?}: {}\n", hosts.readiness(), hosts.refusal().as_deref().unwrap_or("-"))
            }
            None => "finished\n".to_owned(),
        }
    }

    #[test]
    fn upgrade_waits_for_every_earlier_or_silent_host() {
        let unfinished = FeatureLevel::INITIAL;
        let verdicts = [
            judge(unfinished, &[OWN, OWN], &[OWN, ""]),
            judge(unfinished, &[OWN, ""], &[OWN]),
            judge(unfinished, &[OWN, EARLIER, ""], &[OWN, "nightly"]),
            judge(unfinished, &[OWN], &[EARLIER; 7]),
            judge(FeatureLevel::SUPPORTED, &[OWN, ""], &[EARLIER]),
            judge(FeatureLevel::SUPPORTED, &[OWN, LATER], &[LATER]),
        ];
        expect![[r"
            Upgraded: -
            Unknown: cannot finish the upgrade: these masters do not answer: m2: start them, or remove them with `xctl cluster remove-master`
            Earlier: cannot finish the upgrade: these masters run an earlier release: m2: upgrade them; these masters do not answer: m3: start them, or remove them with `xctl cluster remove-master`; these nodes run an earlier release: n2: upgrade them, or remove them with `xctl delete node`
            Earlier: cannot finish the upgrade: these nodes run an earlier release: n1, n2, n3, n4, n5, and 2 more: upgrade them, or remove them with `xctl delete node`
            finished
            Earlier: cannot finish the upgrade: these masters run an earlier release: m1: upgrade them
        "]]
        .assert_eq(&verdicts.concat());
    }
}
