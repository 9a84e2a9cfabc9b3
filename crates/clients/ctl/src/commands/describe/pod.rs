//! Describes pods and pod templates.

use xebec_apimachinery::object::Object;
use xebec_model::field::Items;
use xebec_model::pod::{self, spec, status};
use xebec_model::{
    Container, ContainerStatus, PodSpec, PodTemplateSpec, TolerationSpec, TopologySpreadConstraint,
    condition, container_status, object, pod_ip, pod_readiness_gate, pod_spec, pod_template_spec, resources,
    toleration_spec, topology_spread_constraint,
};

use super::page::{DescriptionPage, join, pairs, scalar};
use super::{container, volumes};

/// Describes a pod.
pub(super) fn describe(object: &Object, page: &mut DescriptionPage) {
    page.metadata(object);
    page.optional("Priority", scalar(spec::PRIORITY.json(object)));
    describe_runtime_settings(pod::SPEC.get(object), page);
    let node = match (spec::NODE_NAME.get(object), status::HOST_IP.get(object)) {
        ("", _) => String::new(),
        (name, "") => name.to_owned(),
        (name, address) => format!("{name}/{address}"),
    };
    page.field("Node", node);
    page.optional("Nominated Node", status::NOMINATED_NODE_NAME.get(object));
    page.optional("Start Time", status::START_TIME.text(object));
    page.field("Status", format_status(object));
    page.optional("Reason", status::REASON.get(object));
    page.optional("Message", status::MESSAGE.get(object));
    page.field("IP", status::POD_IP.get(object));
    let addresses = status::POD_IPS.get(object);
    if addresses.len() > 1 {
        page.field("IPs", join(addresses.map(|address| pod_ip::IP.get(address)), ", "));
    }
    container::resources(spec::RESOURCES.get(object), page);
    for (heading, containers, statuses) in [
        ("Init Containers", spec::INIT_CONTAINERS, status::INIT_CONTAINER_STATUSES),
        ("Containers", spec::CONTAINERS, status::CONTAINER_STATUSES),
        ("Ephemeral Containers", spec::EPHEMERAL_CONTAINERS, status::EPHEMERAL_CONTAINER_STATUSES),
    ] {
        describe_containers(heading, containers.get(object), statuses.find(object), page);
    }
    page.table("Readiness Gates", &["TYPE", "STATUS"], &readiness_gate_rows(object));
    page.conditions(object);
    volumes::describe(spec::VOLUMES.get(object), page);
    page.field("QoS Class", resources::qos_class(object).as_str());
    describe_scheduling(pod::SPEC.get(object), page);
}

/// Describes a pod template.
pub(super) fn template(template: &PodTemplateSpec, page: &mut DescriptionPage) {
    page.field("Labels", pairs(pod_template_spec::metadata::LABELS.get(template)));
    page.optional("Annotations", pairs(pod_template_spec::metadata::ANNOTATIONS.get(template)));
    let spec = pod_template_spec::SPEC.get(template);
    describe_runtime_settings(spec, page);
    describe_containers("Init Containers", pod_spec::INIT_CONTAINERS.get(spec), None, page);
    describe_containers("Containers", pod_spec::CONTAINERS.get(spec), None, page);
    volumes::describe(pod_spec::VOLUMES.get(spec), page);
    if pod_spec::NODE_SELECTOR.is_set(spec) || pod_spec::TOLERATIONS.is_set(spec) {
        describe_scheduling(spec, page);
    }
}

fn describe_runtime_settings(spec: &PodSpec, page: &mut DescriptionPage) {
    page.optional("Priority Class", pod_spec::PRIORITY_CLASS_NAME.get(spec));
    page.optional("Runtime Class", pod_spec::RUNTIME_CLASS_NAME.get(spec));
    page.optional("Service Account", pod_spec::SERVICE_ACCOUNT_NAME.get(spec));
    container::seccomp_profile(pod_spec::security_context::SECCOMP_PROFILE.get(spec), page);
}

/// The node selector, the tolerations and the topology spread constraints.
fn describe_scheduling(spec: &PodSpec, page: &mut DescriptionPage) {
    page.field("Node-Selectors", pairs(pod_spec::NODE_SELECTOR.get(spec)));
    page.field("Tolerations", join(pod_spec::TOLERATIONS.get(spec).map(format_toleration), "\n"));
    page.optional("Topology Spread", join(pod_spec::TOPOLOGY_SPREAD_CONSTRAINTS.get(spec).map(spread), "\n"));
}

fn format_status(object: &Object) -> String {
    if object.is_terminating() {
        let grace = scalar(object::metadata::DELETION_GRACE_PERIOD_SECONDS.json(object));
        return format!("Terminating (grace period {grace}s)");
    }
    pod::phase(object).to_string()
}

fn format_toleration(toleration: &TolerationSpec) -> String {
    let value = toleration_spec::VALUE.get(toleration);
    let effect = toleration_spec::EFFECT.text(toleration);
    let equals = if value.is_empty() { "" } else { "=" };
    let colon = if effect.is_empty() { "" } else { ":" };
    let operator = if toleration_spec::OPERATOR.get(toleration) == "Exists" { " op=Exists" } else { "" };
    let seconds = toleration_spec::TOLERATION_SECONDS.find(toleration);
    let seconds = seconds.map(|seconds| format!(" for {seconds}s")).unwrap_or_default();
    format!("{}{equals}{value}{colon}{effect}{operator}{seconds}", toleration_spec::KEY.get(toleration))
}

/// A topology spread constraint as `zone: DoNotSchedule when max skew 1 is exceeded for app=web`.
fn spread(constraint: &TopologySpreadConstraint) -> String {
    let selector = topology_spread_constraint::LABEL_SELECTOR.get(constraint).parse();
    let pairs = join(selector.exact().map(|(key, value)| format!("{key}={value}")), ",");
    let scope = if pairs.is_empty() { pairs } else { format!(" for {pairs}") };
    let key = topology_spread_constraint::TOPOLOGY_KEY.get(constraint);
    let policy = topology_spread_constraint::WHEN_UNSATISFIABLE.text(constraint);
    let skew = scalar(topology_spread_constraint::MAX_SKEW.json(constraint));
    format!("{key}: {policy} when max skew {skew} is exceeded{scope}")
}

fn readiness_gate_rows(object: &Object) -> Vec<Vec<String>> {
    let row = |gate| {
        let kind = pod_readiness_gate::CONDITION_TYPE.get(gate);
        let status = condition::STATUS.text(condition::get(object, kind));
        vec![kind.to_owned(), if status.is_empty() { "<none>" } else { status }.to_owned()]
    };
    spec::READINESS_GATES.get(object).map(row).collect()
}

fn describe_containers(
    heading: &str,
    specs: Items<'_, Container>,
    statuses: Option<Items<'_, ContainerStatus>>,
    page: &mut DescriptionPage,
) {
    if specs.is_empty() {
        return;
    }
    page.section(heading, |page| {
        for spec in specs {
            let name = xebec_model::container::NAME.get(spec);
            let mut statuses = statuses.clone().into_iter().flatten();
            let status = statuses.find(|status| container_status::NAME.get(status) == name);
            page.section(name, |page| container::describe(spec, status, page));
        }
    });
}
