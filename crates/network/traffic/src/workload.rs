//! The workload that a pod belongs to. Counts are kept under its name, so that they outlast single pods.

use std::fmt;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::{LABELS, OWNER_REFERENCES};
use xebec_model::owner_reference;
use xebec_model::well_known::POD_TEMPLATE_HASH;

/// The name of a CronJob's Job ends with its time in Unix minutes, which have this many digits from 1989 to 2160.
const SCHEDULED_TIME_DIGITS: usize = 8;

/// A Deployment, a CronJob, any other controller of pods, or a pod without one.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Workload {
    /// Its namespace.
    pub namespace: String,
    /// Its kind, such as `Deployment`.
    pub kind: String,
    /// Its name.
    pub name: String,
}

impl Workload {
    /// The workload of a pod. A node knows neither ReplicaSets nor Jobs, so their owners follow from their names.
    #[must_use]
    pub fn from_pod(pod: &Object) -> Self {
        let new = |kind: &str, name: &str| Self {
            namespace: pod.namespace().to_owned(),
            kind: kind.to_owned(),
            name: name.to_owned(),
        };
        let controller = OWNER_REFERENCES.get(pod).find(|owner| owner_reference::CONTROLLER.get(owner));
        let Some(controller) = controller else { return new("Pod", pod.name()) };
        let kind = owner_reference::KIND.get(controller);
        let name = owner_reference::NAME.get(controller);
        match (kind, name.rsplit_once('-')) {
            // A static pod.
            ("Node", _) => new("Pod", pod.name()),
            ("ReplicaSet", Some((deployment, hash))) if hash == LABELS.get(pod).text(POD_TEMPLATE_HASH) => {
                new("Deployment", deployment)
            }
            ("Job", Some((cron_job, time))) if is_scheduled_time(time) => new("CronJob", cron_job),
            _ => new(kind, name),
        }
    }

    /// Whether this is the object.
    #[must_use]
    pub fn is(&self, object: &Object) -> bool {
        self.name == object.name() && self.namespace == object.namespace() && self.kind == object.kind()
    }
}

fn is_scheduled_time(text: &str) -> bool {
    text.len() == SCHEDULED_TIME_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit())
}

impl fmt::Display for Workload {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}", self.kind, self.name)
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn a_pod_belongs_to_its_outermost_controller() {
        let workload = |kind: &str, name: &str, is_controller: bool| {
            let pod = json!({"metadata": {"name": "p", "labels": {"pod-template-hash": "abc"},
                "ownerReferences": [{"kind": kind, "name": name, "controller": is_controller}]}});
            Workload::from_pod(&Object::from_typed(&pod)).to_string()
        };
        assert_eq!(workload("ReplicaSet", "my-web-abc", true), "Deployment my-web");
        assert_eq!(workload("ReplicaSet", "my-web", true), "ReplicaSet my-web");
        assert_eq!(workload("Job", "report-29985120", true), "CronJob report");
        assert_eq!(workload("Job", "migrate-2", true), "Job migrate-2");
        assert_eq!(workload("StatefulSet", "db", true), "StatefulSet db");
        assert_eq!(workload("StatefulSet", "db", false), "Pod p");
        assert_eq!(workload("Node", "n1", true), "Pod p");
    }
}
