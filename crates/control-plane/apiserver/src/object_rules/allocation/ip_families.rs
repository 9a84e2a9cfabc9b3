//! Chooses the IP families of a Service from what it asks for and what the cluster has.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::ip::{DualStackCidr, IpFamily};
use xebec_apimachinery::object::Object;
use xebec_model::service::is_headless;
use xebec_model::service::spec;

const SINGLE_STACK: &str = "SingleStack";
const REQUIRE_DUAL_STACK: &str = "RequireDualStack";
const ADVICE: &str = "add a range of that family to cluster.pod_cidr and cluster.service_cidr";

pub(super) fn is_unchanged(new: &Object, old: &Object) -> bool {
    let fields = [spec::CLUSTER_IPS.untyped(), spec::IP_FAMILIES.untyped(), spec::IP_FAMILY_POLICY.untyped()];
    fields.iter().all(|field| field.json(new) == field.json(old))
}

/// Sets `ipFamilies` and `ipFamilyPolicy`. Returns one family, or two.
pub(super) fn choose(
    new: &mut Object,
    old: Option<&Object>,
    cluster: DualStackCidr,
) -> Result<Vec<IpFamily>, FieldError> {
    // Its user provides all addresses.
    let is_unbound = is_headless(new) && spec::SELECTOR.get(new).next().is_none();
    spec::IP_FAMILY_POLICY.set_default(new, if is_unbound { REQUIRE_DUAL_STACK } else { SINGLE_STACK });
    let policy = spec::IP_FAMILY_POLICY.get(new).to_owned();
    let refuse_policy = |why: &str| {
        Err(FieldError::invalid("spec.ipFamilyPolicy", format!("Invalid value: {policy:?}: {why}")))
    };
    let mut families = requested_families(new);
    if families.len() > 2 || matches!(families[..], [one, other] if one == other) {
        return Err(FieldError::invalid(
            "spec.ipFamilies",
            "Invalid value: a Service has at most one address of each family",
        ));
    }
    if policy == SINGLE_STACK && families.len() == 2 {
        if old.is_none_or(|old| requested_families(old) != families) {
            return refuse_policy("must be 'RequireDualStack' or 'PreferDualStack' for two IP families");
        }
        families.pop();
    }
    let is_available = |family: IpFamily| is_unbound || cluster.range(family).is_some();
    if let Some(index) = families.iter().position(|family| !is_available(*family)) {
        let detail =
            format!("Invalid value: {:?}: not configured on this cluster: {ADVICE}", families[index].name());
        return Err(FieldError::invalid(format!("spec.ipFamilies[{index}]"), detail));
    }
    let first = families.first().copied().unwrap_or(IpFamily::of(cluster.primary().addr()));
    let second = Some(first.other()).filter(|second| policy != SINGLE_STACK && is_available(*second));
    if policy == REQUIRE_DUAL_STACK && second.is_none() {
        return refuse_policy(&format!("this cluster has no {}: {ADVICE}", first.other().name()));
    }
    let families: Vec<IpFamily> = std::iter::once(first).chain(second).collect();
    spec::IP_FAMILIES.set(new, Vec::from_iter(families.iter().map(|family| family.name())));
    Ok(families)
}

/// The named families, and then those of further addresses.
fn requested_families(service: &Object) -> Vec<IpFamily> {
    let named = spec::IP_FAMILIES.get(service);
    let further = spec::CLUSTER_IPS.get(service).skip(named.len()).filter_map(|text| text.parse().ok());
    named.filter_map(IpFamily::from_name).chain(further.map(IpFamily::of)).collect()
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    #[test]
    fn families_follow_the_policy_and_the_cluster() {
        let single = "10.43.0.0/16";
        let dual = "fd43::/112,10.43.0.0/16";
        let service = |spec: &Value| Object::from_typed(&json!({"spec": spec}));
        for (cluster, spec, expected) in [
            (dual, json!({}), "[V6]"),
            (dual, json!({"clusterIPs": ["10.43.0.7"], "ipFamilyPolicy": "PreferDualStack"}), "[V4, V6]"),
            (dual, json!({"ipFamilies": ["IPv4", "IPv6"]}), "spec.ipFamilyPolicy"),
            (dual, json!({"ipFamilies": ["IPv4", "IPv4"]}), "spec.ipFamilies"),
            (single, json!({"ipFamilyPolicy": "PreferDualStack"}), "[V4]"),
            (single, json!({"ipFamilyPolicy": "RequireDualStack"}), "spec.ipFamilyPolicy"),
            (single, json!({"ipFamilies": ["IPv6"]}), "spec.ipFamilies[0]"),
            (single, json!({"clusterIP": "None"}), "[V4, V6]"),
        ] {
            let chosen = choose(&mut service(&spec), None, cluster.parse().expect("a network"));
            assert_eq!(chosen.map_or_else(|error| error.field, |all| format!("{all:?}")), expected, "{spec}");
        }
        let old = service(&json!({"ipFamilies": ["IPv4", "IPv6"]}));
        let released = choose(&mut old.clone(), Some(&old), dual.parse().expect("a network"));
        assert_eq!(released.ok(), Some(vec![IpFamily::V4]), "SingleStack gives up the second address");
    }
}
