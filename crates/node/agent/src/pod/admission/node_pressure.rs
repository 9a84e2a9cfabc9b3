//! Decides whether a node under pressure admits a pod, with the rules of the kubelet. Pure.

use xebec_apimachinery::object::Object;
use xebec_messages::eviction::node_had_conditions;
use xebec_model::TaintEffect;
use xebec_model::taint::{MEMORY_PRESSURE, Taint, placement_tolerations};

use crate::node::pressure::NodePressure;
use crate::pod::priority::is_critical;

/// Why the node rejects the pod, in the words of the kubelet.
pub(crate) fn pressure_rejection(pod: &Object, pressure: NodePressure) -> Option<String> {
    if pressure == NodePressure::default() || is_critical(pod) {
        return None;
    }
    // Memory pressure affects only pods without requests. Other kinds affect all pods.
    if pressure.is_memory_only() && tolerates_memory_pressure(pod) {
        return None;
    }
    Some(node_had_conditions(&pressure.names()))
}

fn tolerates_memory_pressure(pod: &Object) -> bool {
    let taint = Taint::new(MEMORY_PRESSURE, TaintEffect::NoSchedule);
    placement_tolerations(pod).iter().any(|toleration| toleration.tolerates(&taint))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use xebec_json::{Value, json};

    use super::*;
    use crate::node::pressure::PressureKind;

    fn pod(mut spec: Value, requests: Value) -> Object {
        spec["containers"] = json!([{"name": "web", "resources": {"requests": requests}}]);
        let mut pod = Object::default();
        pod.set(&["spec"], spec);
        pod
    }

    #[test]
    fn admission_depends_on_the_kind_of_pressure() {
        let toleration = json!([{"key": "node.kubernetes.io/memory-pressure", "operator": "Exists"}]);
        let pods = [
            ("BestEffort", pod(json!({}), json!({}))),
            ("BestEffort that tolerates it", pod(json!({"tolerations": toleration}), json!({}))),
            ("Burstable", pod(json!({}), json!({"memory": "1Mi"}))),
            ("critical", pod(json!({"priorityClassName": "system-node-critical"}), json!({}))),
        ];
        let mut output = String::new();
        for short in [
            &[][..],
            &[PressureKind::Memory],
            &[PressureKind::Disk],
            &[PressureKind::Disk, PressureKind::Memory],
            &[PressureKind::Pids],
        ] {
            for (name, pod) in &pods {
                let refusal = pressure_rejection(pod, short.iter().copied().collect());
                output.push_str(&format!("{short:?} {name}: {}\n", refusal.as_deref().unwrap_or("admitted")));
            }
        }
        expect![[r#"
            [] BestEffort: admitted
            [] BestEffort that tolerates it: admitted
            [] Burstable: admitted
            [] critical: admitted
            [Memory] BestEffort: The node had condition: [MemoryPressure]. 
            [Memory] BestEffort that tolerates it: admitted
            [Memory] Burstable: admitted
            [Memory] critical: admitted
            [Disk] BestEffort: The node had condition: [DiskPressure]. 
            [Disk] BestEffort that tolerates it: The node had condition: [DiskPressure]. 
            [Disk] Burstable: The node had condition: [DiskPressure]. 
            [Disk] critical: admitted
            [Disk, Memory] BestEffort: The node had condition: [MemoryPressure DiskPressure]. 
            [Disk, Memory] BestEffort that tolerates it: The node had condition: [MemoryPressure DiskPressure]. 
            [Disk, Memory] Burstable: The node had condition: [MemoryPressure DiskPressure]. 
            [Disk, Memory] critical: admitted
            [Pids] BestEffort: The node had condition: [PIDPressure]. 
            [Pids] BestEffort that tolerates it: The node had condition: [PIDPressure]. 
            [Pids] Burstable: The node had condition: [PIDPressure]. 
            [Pids] critical: admitted
        "#]]
        .assert_eq(&output);
    }
}
