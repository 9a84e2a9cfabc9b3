//! Simulates a scheduler and kubelets: binds pods, makes them ready immediately, and ends
//! terminating ones. Nodes without heartbeats do nothing. Pods with an image named `broken` never
//! become ready, as if it could not be pulled. A pod that is held back only reports that it is prepared.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_messages::predecessor::{HoldStage, WAITING_REASON};
use xebec_model::ConditionStatus::True;
use xebec_model::pod;

use super::TestCluster;
use crate::conditions::{self, NewCondition};
use crate::pods;
use crate::resources::{NODES, PODS};
use crate::view::ClusterView;

impl TestCluster {
    /// Returns whether anything changed.
    pub(super) fn run_kubelets(&mut self) -> bool {
        let mut changed = false;
        for pod in self.list(PODS, None) {
            changed |= self.run_pod(&pod);
        }
        changed
    }

    /// Runs one of the pods that can make progress, selected by `pick`.
    pub(crate) fn run_one_pod(&mut self, pick: usize) {
        let pods = self.list(PODS, None);
        for offset in 0..pods.len() {
            if self.run_pod(&pods[(pick + offset) % pods.len()]) {
                return;
            }
        }
    }

    fn run_pod(&mut self, pod: &Object) -> bool {
        let node = pod.text(&["spec", "nodeName"]).to_owned();
        if node.is_empty() {
            let Some(node) = self.pick_node(pod) else { return false };
            self.edit_unchecked(PODS, pod.namespace(), pod.name(), |pod| {
                pod.set(&["spec", "nodeName"], node)
            });
            return true;
        }
        let is_current = |seen: &jiff::Timestamp| self.now.duration_since(*seen).as_secs() == 0;
        if !self.last_heartbeats.get(&node).is_some_and(is_current) {
            return false;
        }
        if pod.is_terminating() {
            self.delete(PODS, pod.namespace(), pod.name(), Some(0));
            return !pods::is_force_deleted(pod);
        }
        let broken = pod.get(&["spec", "containers"]).is_some_and(|c| c.to_string().contains("broken"));
        if broken || pod::is_ready(pod) || pod::is_terminal(pod) {
            return false;
        }
        if let Some(stage) = HoldStage::find(pod) {
            let statuses = json!([{"state": {"waiting": {"reason": WAITING_REASON}}}]);
            if stage == HoldStage::Preparing {
                let report = |pod: &mut Object| pod.set(&["status", "containerStatuses"], statuses);
                self.edit_unchecked(PODS, pod.namespace(), pod.name(), report);
            }
            return stage == HoldStage::Preparing;
        }
        let now = self.now;
        let name = pod.name().to_owned();
        let number = self.list(PODS, None).iter().position(|other| other.name() == name);
        self.edit_unchecked(PODS, pod.namespace(), &name, |pod| {
            let address = format!("10.42.0.{}", number.unwrap_or_default() + 2);
            pod.set(&["status", "phase"], "Running");
            pod.set(&["status", "podIP"], address.clone());
            pod.set(&["status", "podIPs"], json!([{"ip": address}]));
            let ready = NewCondition { kind: "Ready", status: True, reason: "", message: String::new() };
            conditions::set(pod, &ready, now);
        });
        true
    }

    fn pick_node(&self, pod: &Object) -> Option<String> {
        let affinity = xebec_model::node_affinity::NodeAffinity::from_pod(pod);
        let fits = |node: &&Object| {
            let free = node.get(&["spec", "taints"]).and_then(Value::as_array).is_none_or(Vec::is_empty);
            affinity.matches_node(node) && (free || pod.get(&["spec", "tolerations"]).is_some())
        };
        let nodes = self.list(NODES, None);
        let best = nodes.iter().filter(fits).min_by_key(|node| self.pods_on(node.name()).len())?;
        Some(best.name().to_owned())
    }
}
