//! A container of a pod: its spec together with its status.

use xebec_apimachinery::object::Object;
use xebec_model::container_status::{last_state, state};
use xebec_model::{
    Container, ContainerStateTerminated, ContainerStatus, container, container_port, container_status, pod,
};

/// A container's spec and status.
#[derive(Clone, Copy)]
pub(crate) struct ContainerInfo<'a> {
    pub(crate) spec: &'a Container,
    /// Not set until the node has started to create the container.
    pub(crate) status: &'a ContainerStatus,
    /// Whether it is an init container.
    pub(crate) init: bool,
}

/// The containers of a pod in the order in which they start.
pub(crate) fn in_start_order(pod: &Object) -> Vec<ContainerInfo<'_>> {
    let groups = [
        (pod::spec::INIT_CONTAINERS, pod::status::INIT_CONTAINER_STATUSES, true),
        (pod::spec::CONTAINERS, pod::status::CONTAINER_STATUSES, false),
    ];
    let containers = groups.into_iter().flat_map(|(specs, statuses, init)| {
        specs.get(pod).map(move |spec| {
            let name = container::NAME.get(spec);
            let status = statuses.get(pod).find(|status| container_status::NAME.get(status) == name);
            ContainerInfo { spec, status: status.unwrap_or(ContainerStatus::unset()), init }
        })
    });
    containers.collect()
}

/// The first container that is no init container.
pub(crate) fn first_regular(pod: &Object) -> Option<ContainerInfo<'_>> {
    in_start_order(pod).into_iter().find(|container| !container.init)
}

impl<'a> ContainerInfo<'a> {
    pub(crate) fn name(&self) -> &'a str {
        container::NAME.get(self.spec)
    }

    pub(crate) fn image(&self) -> &'a str {
        container::IMAGE.get(self.spec)
    }

    /// The memory limit as it is written.
    pub(crate) fn memory_limit(&self) -> &'a str {
        container::resources::LIMITS.get(self.spec).text("memory")
    }

    /// `container web` or `init container setup`.
    pub(crate) fn description(&self) -> String {
        format!("{}container {}", if self.init { "init " } else { "" }, self.name())
    }

    pub(crate) fn waiting_reason(&self) -> &'a str {
        state::waiting::REASON.get(self.status)
    }

    pub(crate) fn waiting_message(&self) -> &'a str {
        state::waiting::MESSAGE.get(self.status)
    }

    /// When the current run started. Empty if the container does not run.
    pub(crate) fn running_since(&self) -> &'a str {
        state::running::STARTED_AT.text(self.status)
    }

    pub(crate) fn is_running(&self) -> bool {
        state::RUNNING.is_set(self.status)
    }

    pub(crate) fn is_ready(&self) -> bool {
        container_status::READY.get(self.status)
    }

    /// Whether its startup probe has succeeded.
    pub(crate) fn is_started(&self) -> bool {
        container_status::STARTED.get(self.status)
    }

    pub(crate) fn restarts(&self) -> i64 {
        container_status::RESTART_COUNT.get(self.status)
    }

    /// The last termination: that of the current state, or else of the previous run.
    pub(crate) fn last_termination(&self) -> Option<&'a ContainerStateTerminated> {
        state::TERMINATED.find(self.status).or_else(|| last_state::TERMINATED.find(self.status))
    }

    /// The declared ports with their names.
    pub(crate) fn ports(&self) -> Vec<(i64, &'a str)> {
        let read = |port| Some((container_port::CONTAINER_PORT.find(port)?, container_port::NAME.get(port)));
        container::PORTS.get(self.spec).filter_map(read).collect()
    }
}

/// Formats ports as `8080 (http)`.
pub(crate) fn format_ports(ports: &[(i64, &str)]) -> Vec<String> {
    let format_port = |(number, name): &(i64, &str)| match *name {
        "" => number.to_string(),
        name => format!("{number} ({name})"),
    };
    ports.iter().map(format_port).collect()
}
