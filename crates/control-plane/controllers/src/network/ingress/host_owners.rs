//! Records which namespace has each exclusive host.

use std::collections::BTreeMap;

use xebec_ingress_routes::{HOST_OWNERS, HostOwners, read_host_owners};
use xebec_json::json;
use xebec_model::built_in_ingress::{INPUT_LABEL, INPUT_NAMESPACE};

use crate::ensure::{ensure, object};
use crate::plan::Plan;
use crate::resources::CONFIG_MAPS;
use crate::view::ClusterView;

/// For the hosts beyond these limits, the age of the Ingresses decides.
const MAX_BYTES: usize = 768 << 10;
const MAX_NAMESPACE_BYTES: usize = 64 << 10;
/// Four quotes, a colon and a comma.
const SYNTAX_BYTES: usize = 6;

pub(super) fn recorded(view: &dyn ClusterView) -> HostOwners {
    read_host_owners(&view.get(CONFIG_MAPS, INPUT_NAMESPACE, HOST_OWNERS).unwrap_or_default())
}

pub(super) fn record(view: &dyn ClusterView, owners: &HostOwners, plan: &mut Plan) {
    if owners.is_empty() {
        return view
            .get(CONFIG_MAPS, INPUT_NAMESPACE, HOST_OWNERS)
            .iter()
            .for_each(|stored| plan.delete(CONFIG_MAPS, stored));
    }
    let data = json!({HOST_OWNERS: json!(within_limits(owners, &recorded(view))).to_string()});
    let metadata =
        json!({"namespace": INPUT_NAMESPACE, "name": HOST_OWNERS, "labels": {INPUT_LABEL: "true"}});
    ensure(
        view,
        CONFIG_MAPS,
        object(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})),
        plan,
    );
}

/// New hosts never push out recorded ones.
fn within_limits(owners: &HostOwners, recorded: &HostOwners) -> HostOwners {
    let (known, new): (Vec<_>, Vec<_>) =
        owners.iter().partition(|(host, owner)| recorded.get(*host) == Some(owner));
    let mut kept = HostOwners::new();
    let mut total = 0;
    let mut by_namespace = BTreeMap::<_, usize>::new();
    for (host, owner) in known.into_iter().chain(new) {
        let bytes = host.len() + owner.len() + SYNTAX_BYTES;
        let used = by_namespace.entry(owner).or_default();
        if total + bytes <= MAX_BYTES && *used + bytes <= MAX_NAMESPACE_BYTES {
            total += bytes;
            *used += bytes;
            kept.insert(host.clone(), owner.clone());
        }
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_namespace_cannot_fill_the_record() {
        let entry = |host: &str, owner: &str| (host.to_owned(), owner.to_owned());
        let many = (0..100_000).map(|number| entry(&format!("{number}.com"), "busy"));
        let owners = many.chain([entry("y.com", "busy"), entry("z.com", "quiet")]).collect();
        let kept = within_limits(&owners, &[entry("y.com", "busy")].into());
        assert!(kept.contains_key("y.com") && kept.contains_key("z.com"));
        assert_eq!(json!(kept).to_string().len() >> 10, 64);
    }
}
