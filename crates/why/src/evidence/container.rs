//! A container of a pod: its spec together with its status.

use serde_json::Value;
use xebec_api::object::Object;

use super::json_fields::{items, object_items, text};

/// A container's spec and status.
#[derive(Clone, Copy)]
pub(crate) struct ContainerInfo<'a> {
    pub(crate) spec: &'a Value,
    /// `None` until the node has started to create the container.
    pub(crate) status: Option<&'a Value>,
    /// Whether it is an init container.
    pub(crate) init: bool,
}

/// The containers of a pod in the order in which they start.
pub(crate) fn in_start_order(pod: &Object) -> Vec<ContainerInfo<'_>> {
    let with_statuses = |specs: &str, statuses: &str, init: bool| {
        let status = |name: &str| object_items(pod, &["status", statuses]).find(|s| text(s, "/name") == name);
        let specs = object_items(pod, &["spec", specs]);
        let containers = specs.map(|spec| ContainerInfo { spec, status: status(text(spec, "/name")), init });
        containers.collect::<Vec<_>>()
    };
    let mut all = with_statuses("initContainers", "initContainerStatuses", true);
    all.extend(with_statuses("containers", "containerStatuses", false));
    all
}

impl<'a> ContainerInfo<'a> {
    pub(crate) fn name(&self) -> &'a str {
        text(self.spec, "/name")
    }

    /// `container web` or `init container setup`.
    pub(crate) fn description(&self) -> String {
        format!("{}container {}", if self.init { "init " } else { "" }, self.name())
    }

    /// A text field of the status.
    pub(crate) fn status_text(&self, pointer: &str) -> &'a str {
        self.status.map_or("", |status| text(status, pointer))
    }

    /// The reason of the `waiting` state.
    pub(crate) fn waiting_reason(&self) -> &'a str {
        self.status_text("/state/waiting/reason")
    }

    pub(crate) fn is_running(&self) -> bool {
        self.status.is_some_and(|status| status.pointer("/state/running").is_some())
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.flag("/ready")
    }

    /// Whether its startup probe has succeeded.
    pub(crate) fn is_started(&self) -> bool {
        self.flag("/started")
    }

    fn flag(&self, pointer: &str) -> bool {
        self.status.and_then(|status| status.pointer(pointer)) == Some(&Value::Bool(true))
    }

    pub(crate) fn restarts(&self) -> i64 {
        self.status.and_then(|status| status.get("restartCount")?.as_i64()).unwrap_or_default()
    }

    /// The last termination: that of the current state, or else of the previous run.
    pub(crate) fn last_termination(&self) -> Option<&'a Value> {
        let status = self.status?;
        status.pointer("/state/terminated").or_else(|| status.pointer("/lastState/terminated"))
    }

    /// The declared ports with their names.
    pub(crate) fn ports(&self) -> Vec<(i64, &'a str)> {
        ports(self.spec)
    }
}

/// The ports that a container declares, with their names.
pub(crate) fn ports(spec: &Value) -> Vec<(i64, &str)> {
    let ports = items(spec, "/ports");
    ports.filter_map(|port| Some((port.get("containerPort")?.as_i64()?, text(port, "/name")))).collect()
}

/// Formats ports as `8080 (http)`.
pub(crate) fn format_ports(ports: &[(i64, &str)]) -> Vec<String> {
    let format_port = |(number, name): &(i64, &str)| match *name {
        "" => number.to_string(),
        name => format!("{number} ({name})"),
    };
    ports.iter().map(format_port).collect()
}
