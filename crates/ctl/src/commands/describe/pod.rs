//! Describes pods and pod templates.

use serde_json::Value;
use xebec_api::object::Object;
use xebec_api::selector::LabelSelector;
use xebec_model::untyped::pod;

use super::page::{DescriptionPage, pairs, scalar};
use super::{container, volumes};

/// Describes a pod.
pub(super) fn describe(object: &Object, page: &mut DescriptionPage) {
    page.metadata(object);
    let spec = object.get(&["spec"]).unwrap_or(&Value::Null);
    page.optional("Priority", scalar(spec.get("priority")));
    describe_runtime_settings(spec, page);
    let node = match (object.text(&["spec", "nodeName"]), object.text(&["status", "hostIP"])) {
        ("", _) => String::new(),
        (name, "") => name.to_owned(),
        (name, address) => format!("{name}/{address}"),
    };
    page.field("Node", node);
    page.optional("Nominated Node", object.text(&["status", "nominatedNodeName"]));
    page.optional("Start Time", object.text(&["status", "startTime"]));
    page.field("Status", format_status(object));
    page.optional("Reason", object.text(&["status", "reason"]));
    page.optional("Message", object.text(&["status", "message"]));
    page.field("IP", object.text(&["status", "podIP"]));
    let addresses = object.get(&["status", "podIPs"]).and_then(Value::as_array).into_iter().flatten();
    let addresses: Vec<String> = addresses.map(|address| scalar(address.get("ip"))).collect();
    if addresses.len() > 1 {
        page.field("IPs", addresses.join(", "));
    }
    container::resources(spec.get("resources"), page);
    for (heading, specs, statuses) in [
        ("Init Containers", "initContainers", "initContainerStatuses"),
        ("Containers", "containers", "containerStatuses"),
        ("Ephemeral Containers", "ephemeralContainers", "ephemeralContainerStatuses"),
    ] {
        describe_containers(heading, spec.get(specs), object.get(&["status", statuses]), page);
    }
    page.table("Readiness Gates", &["TYPE", "STATUS"], &readiness_gate_rows(object));
    page.conditions(object);
    volumes::describe(spec.get("volumes"), page);
    page.field("QoS Class", pod::qos_class(object));
    describe_scheduling(spec, page);
}

/// Describes a pod template.
pub(super) fn template(template: &Value, page: &mut DescriptionPage) {
    let map = |pointer: &str| {
        let map = template.pointer(pointer).and_then(Value::as_object).into_iter().flatten();
        pairs(map.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?))))
    };
    page.field("Labels", map("/metadata/labels"));
    page.optional("Annotations", map("/metadata/annotations"));
    let spec = template.get("spec").unwrap_or(&Value::Null);
    describe_runtime_settings(spec, page);
    describe_containers("Init Containers", spec.get("initContainers"), None, page);
    describe_containers("Containers", spec.get("containers"), None, page);
    volumes::describe(spec.get("volumes"), page);
    if spec.get("nodeSelector").is_some() || spec.get("tolerations").is_some() {
        describe_scheduling(spec, page);
    }
}

fn describe_runtime_settings(spec: &Value, page: &mut DescriptionPage) {
    for (name, field) in [
        ("Priority Class", "priorityClassName"),
        ("Runtime Class", "runtimeClassName"),
        ("Service Account", "serviceAccountName"),
    ] {
        page.optional(name, scalar(spec.get(field)));
    }
    page.optional(
        "Seccomp Profile",
        container::seccomp_profile(spec.pointer("/securityContext/seccompProfile")),
    );
}

/// The node selector, the tolerations and the topology spread constraints.
fn describe_scheduling(spec: &Value, page: &mut DescriptionPage) {
    let list = |field: &str| spec.get(field).and_then(Value::as_array).into_iter().flatten();
    let selector = spec.get("nodeSelector").and_then(Value::as_object).into_iter().flatten();
    page.field(
        "Node-Selectors",
        pairs(selector.filter_map(|(key, value)| Some((key.as_str(), value.as_str()?)))),
    );
    page.field("Tolerations", list("tolerations").map(format_toleration).collect::<Vec<_>>().join("\n"));
    let spread: Vec<String> = list("topologySpreadConstraints").map(spread).collect();
    page.optional("Topology Spread", spread.join("\n"));
}

fn format_status(object: &Object) -> String {
    if object.is_terminating() {
        let grace = scalar(object.get(&["metadata", "deletionGracePeriodSeconds"]));
        return format!("Terminating (grace period {grace}s)");
    }
    pod::phase(object).to_owned()
}

fn format_toleration(value: &Value) -> String {
    let text = |key: &str| scalar(value.get(key));
    let equals = if text("value").is_empty() { String::new() } else { format!("={}", text("value")) };
    let effect = if text("effect").is_empty() { String::new() } else { format!(":{}", text("effect")) };
    let operator = if text("operator") == "Exists" { " op=Exists" } else { "" };
    let seconds = scalar(value.get("tolerationSeconds"));
    let seconds = if seconds.is_empty() { seconds } else { format!(" for {seconds}s") };
    format!("{}{equals}{effect}{operator}{seconds}", text("key"))
}

/// A topology spread constraint as `zone: DoNotSchedule when max skew 1 is exceeded for app=web`.
fn spread(constraint: &Value) -> String {
    let text = |key: &str| scalar(constraint.get(key));
    let selector = constraint.get("labelSelector").map(LabelSelector::from_object);
    let pairs = selector.iter().flat_map(LabelSelector::exact).map(|(key, value)| format!("{key}={value}"));
    let pairs: Vec<String> = pairs.collect();
    let scope = if pairs.is_empty() { String::new() } else { format!(" for {}", pairs.join(",")) };
    let (key, policy, skew) = (text("topologyKey"), text("whenUnsatisfiable"), text("maxSkew"));
    format!("{key}: {policy} when max skew {skew} is exceeded{scope}")
}

fn readiness_gate_rows(object: &Object) -> Vec<Vec<String>> {
    let gates = object.get(&["spec", "readinessGates"]).and_then(Value::as_array).into_iter().flatten();
    let gates = gates.map(|gate| scalar(gate.get("conditionType")));
    gates
        .map(|kind| {
            let status = scalar(pod::condition(object, &kind).and_then(|condition| condition.get("status")));
            vec![kind, if status.is_empty() { "<none>".to_owned() } else { status }]
        })
        .collect()
}

fn describe_containers(
    heading: &str,
    specs: Option<&Value>,
    statuses: Option<&Value>,
    page: &mut DescriptionPage,
) {
    let specs = specs.and_then(Value::as_array).filter(|specs| !specs.is_empty());
    let Some(specs) = specs else { return };
    page.section(heading, |page| {
        for spec in specs {
            let mut statuses = statuses.and_then(Value::as_array).into_iter().flatten();
            let status = statuses.find(|status| status.get("name") == spec.get("name"));
            page.section(&scalar(spec.get("name")), |page| container::describe(spec, status, page));
        }
    });
}
