//! The CPU and the memory that the nodes use now.

use std::collections::BTreeMap;
use std::sync::Arc;

use maud::{Markup, html};
use xebec_apimachinery::object::Object;
use xebec_model::node;
use xebec_rpc::v1::metrics_client::MetricsClient;
use xebec_rpc::v1::{NodeMetricsRequest, Usage};

use crate::cluster_data::Loaded;
use crate::frame::{PageFrame, RECENT};

const METERS: [ResourceMeter; 2] = [
    ResourceMeter {
        label: "CPU",
        resource: "cpu",
        amount: |it| it.cpu_nanocores as f64 / 1e9,
        format: format_cores,
    },
    ResourceMeter {
        label: "Memory",
        resource: "memory",
        amount: |it| it.memory_working_set_bytes as f64,
        format: format_bytes,
    },
];

/// What a meter shows.
struct ResourceMeter {
    label: &'static str,
    /// Its name in a node's status.
    resource: &'static str,
    amount: fn(&Usage) -> f64,
    format: fn(f64) -> String,
}

/// The usage of each node that has answered, by its name.
#[derive(Default)]
pub(super) struct NodeLoads(BTreeMap<String, Usage>);

pub(super) fn of_nodes(frame: &PageFrame<'_>) -> Loaded<Arc<NodeLoads>> {
    frame.poll("", RECENT, |session, _| async move {
        let call =
            |channel| async move { MetricsClient::new(channel).nodes(NodeMetricsRequest::default()).await };
        let nodes = session.client.call_service(true, call).await?.into_inner().nodes;
        Ok(NodeLoads(nodes.into_iter().filter_map(|node| Some((node.name, node.usage?))).collect()))
    })
}

impl NodeLoads {
    pub(super) fn meters(&self, node: &Object) -> Markup {
        html! { div.meters { @for ResourceMeter { label, resource, amount, format } in METERS {
            @let total = xebec_apimachinery::quantity::parse(node::status::ALLOCATABLE.get(node).text(resource)).map_or(0.0, |it| it.millis() as f64 / 1e3);
            @let used = self.0.get(node.name()).map(amount);
            small { (label) }
            progress max=(total) value=(used.unwrap_or(0.0)) aria-label=(label) {}
            small { (used.map_or_else(|| "–".to_owned(), format)) " / " (format(total)) }
        } } }
    }
}

pub(super) fn format_cores(cores: f64) -> String {
    if cores < 1.0 { format!("{:.0}m", cores * 1e3) } else { format!("{cores:.1}") }
}

pub(super) fn format_bytes(bytes: f64) -> String {
    match bytes / f64::from(1 << 20) {
        mib @ ..10.0 => format!("{mib:.1} MiB"),
        mib @ ..1000.0 => format!("{mib:.0} MiB"),
        mib => format!("{:.1} GiB", mib / 1024.0),
    }
}
