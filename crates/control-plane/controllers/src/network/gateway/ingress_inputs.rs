//! The ConfigMaps through which the leader tells the ingress pods of Gateways. Without a served Gateway there are
//! none, and the pods watch nothing of the Gateway API.

use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_ingress_routes::gateway::{
    BUNDLE_KEY, GatewayKind, PORTS_CONFIG_MAP, PORTS_KEY, PodPorts, RESOURCES_KEY, bundle_copy_name,
};
use xebec_json::json;
use xebec_model::built_in_ingress::{INPUT_LABEL, INPUT_NAMESPACE};
use xebec_model::config_map;
use xebec_model::well_known::GATEWAY_GROUP;

use crate::ensure::{ensure, object};
use crate::plan::Plan;
use crate::resources::CONFIG_MAPS;
use crate::view::ClusterView;

pub(super) fn is_input(config_map: &Object) -> bool {
    config_map.namespace() == INPUT_NAMESPACE
        && (config_map.name() == PORTS_CONFIG_MAP || is_labeled(config_map))
}

/// Whether this controller has written a ConfigMap. The label alone does not tell, because other controllers
/// write inputs for the ingress too.
fn is_labeled(config_map: &Object) -> bool {
    config_map.name().starts_with("gateway-") && config_map.labels().any(|(key, _)| key == INPUT_LABEL)
}

pub(super) fn is_installed(view: &dyn ClusterView, kind: GatewayKind) -> bool {
    view.kinds().custom_versions().any(|row| row.group() == GATEWAY_GROUP && row.plural() == kind.plural())
}

pub(super) fn stored_ports_map(view: &dyn ClusterView) -> Option<Object> {
    view.get(CONFIG_MAPS, INPUT_NAMESPACE, PORTS_CONFIG_MAP)
}

pub(super) fn stored_ports(view: &dyn ClusterView) -> PodPorts {
    stored_ports_map(view)
        .and_then(|it| serde_json::from_str(config_map::DATA.get(&it).text(PORTS_KEY)).ok())
        .unwrap_or_default()
}

pub(super) fn write(
    view: &dyn ClusterView,
    ports: Option<&PodPorts>,
    bundles: Vec<(NamespacedName, Arc<str>)>,
    plan: &mut Plan,
) {
    let mut desired = BTreeMap::new();
    for (source, bundle) in &bundles {
        let (namespace, name) = source;
        let data = json!({BUNDLE_KEY: bundle, "source": format!("{namespace}/{name}")});
        desired.insert(bundle_copy_name(source), data);
    }
    if let Some(ports) = ports {
        let installed = GatewayKind::ALL.into_iter().filter(|kind| is_installed(view, *kind));
        let resources = Vec::from_iter(installed.map(GatewayKind::plural)).join(" ");
        desired.insert(
            PORTS_CONFIG_MAP.to_owned(),
            json!({PORTS_KEY: json!(ports).to_string(), RESOURCES_KEY: resources}),
        );
    }
    for stale in view
        .scan(CONFIG_MAPS, Some(INPUT_NAMESPACE))
        .filter(|it| is_labeled(it) && !desired.contains_key(it.name()))
    {
        plan.delete(CONFIG_MAPS, &stale);
    }
    for (name, data) in desired {
        let metadata = json!({"namespace": INPUT_NAMESPACE, "name": name, "labels": {INPUT_LABEL: "true"}});
        ensure(
            view,
            CONFIG_MAPS,
            object(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})),
            plan,
        );
    }
}
