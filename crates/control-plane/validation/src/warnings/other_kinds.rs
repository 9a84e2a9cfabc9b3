//! Warnings for kinds with only one or two rules.

use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table::is_reserved_version;
use xebec_model::dns_settings::{FORWARDERS, NAMES};
use xebec_model::tls_secret;
use xebec_model::well_known::INGRESS_CLASS;
use xebec_model::{
    AddressType, ReclaimPolicy, api_service, endpoint, endpoint_address, endpoint_slice, endpoint_subset,
    endpoints, ingress, network_policy, network_policy_egress_rule, network_policy_ingress_rule,
    network_policy_peer, node, persistent_volume, persistent_volume_claim, persistent_volume_claim_template,
    resource_quota, runtime_class, secret, stateful_set, storage_class, topology_selector_label_requirement,
    topology_selector_term,
};

use super::{address_form, byte_fractions, deprecated_labels};
use crate::field_ref::FieldRef;

const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const MOUNT_OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";
const MOUNTABLE_SECRETS: &str = "kubernetes.io/enforce-mountable-secrets";

pub(super) fn check(kind: &str, object: &Object, is_new: bool, warnings: &mut Vec<String>) {
    match kind {
        "Ingress" if is_new && !ingress::spec::INGRESS_CLASS_NAME.is_set(object) => {
            check_annotation(object, INGRESS_CLASS, "use spec.ingressClassName", warnings);
        }
        "Secret" if secret::TYPE.get(object) == tls_secret::TLS_SECRET_TYPE => {
            warnings.extend(tls_secret::read(object).err().map(|error| format!("data: {error}")));
        }
        "ConfigMap" if (object.namespace(), object.name()) == ("kube-system", "coredns-custom") => {
            warnings.push(format!(
                "the built-in DNS does not read this ConfigMap: use the annotations {NAMES} and {FORWARDERS} of the \
                 Service kube-system/kube-dns"
            ));
        }
        "ServiceAccount" => {
            check_annotation(
                object,
                MOUNTABLE_SECRETS,
                "use separate namespaces to isolate Secrets",
                warnings,
            );
        }
        "APIService"
            if api_service::spec::SERVICE.is_set(object)
                && is_reserved_version(
                    api_service::spec::GROUP.get(object),
                    api_service::spec::VERSION.get(object),
                ) =>
        {
            warnings.push("spec.service: has no effect: the masters serve this API themselves".to_owned());
        }
        "ResourceQuota" => check_quota(object, warnings),
        "PersistentVolumeClaim" => {
            check_annotation(object, STORAGE_CLASS, "use spec.storageClassName", warnings);
            let resources = FieldRef::in_object(object, persistent_volume_claim::spec::RESOURCES);
            byte_fractions::check_resources(&resources.cast(), warnings);
        }
        "StatefulSet" => {
            for claim in FieldRef::in_object(object, stateful_set::spec::VOLUME_CLAIM_TEMPLATES).elements() {
                let resources = claim.at(persistent_volume_claim_template::spec::RESOURCES);
                byte_fractions::check_resources(&resources.cast(), warnings);
            }
        }
        "PersistentVolume" => check_volume(object, warnings),
        "RuntimeClass" => {
            let selector = FieldRef::in_object(object, runtime_class::scheduling::NODE_SELECTOR);
            deprecated_labels::check_selector(&selector, warnings);
        }
        "StorageClass" => {
            for topology in FieldRef::in_object(object, storage_class::ALLOWED_TOPOLOGIES).elements() {
                for expression in topology.items(topology_selector_term::MATCH_LABEL_EXPRESSIONS) {
                    deprecated_labels::check_key(
                        &expression.at(topology_selector_label_requirement::KEY),
                        warnings,
                    );
                }
            }
        }
        "Node" => {
            for range in FieldRef::in_object(object, node::spec::POD_CIDRS).elements() {
                address_form::check_range(&range, warnings);
            }
        }
        "NetworkPolicy" => check_peers(object, warnings),
        "EndpointSlice" => {
            if is_new && endpoint_slice::ADDRESS_TYPE.is(object, AddressType::Fqdn) {
                warnings.push("addressType: FQDN is deprecated, and such endpoints are ignored".to_owned());
            }
            let endpoints = FieldRef::in_object(object, endpoint_slice::ENDPOINTS).elements();
            for address in endpoints.iter().flat_map(|endpoint| endpoint.items(endpoint::ADDRESSES)) {
                address_form::check_address(&address, warnings);
            }
        }
        "Endpoints" => {
            for subset in FieldRef::in_object(object, endpoints::SUBSETS).elements() {
                for list in [endpoint_subset::ADDRESSES, endpoint_subset::NOT_READY_ADDRESSES] {
                    for address in subset.items(list) {
                        address_form::check_address(&address.at(endpoint_address::IP), warnings);
                    }
                }
            }
        }
        _ => {}
    }
}

fn check_annotation(object: &Object, name: &str, advice: &str, warnings: &mut Vec<String>) {
    if object.annotation(name).is_some() {
        warnings.push(format!("metadata.annotations[{name}] is deprecated: {advice}"));
    }
}

fn check_volume(volume: &Object, warnings: &mut Vec<String>) {
    check_annotation(volume, STORAGE_CLASS, "use spec.storageClassName", warnings);
    check_annotation(volume, MOUNT_OPTIONS, "use spec.mountOptions", warnings);
    if persistent_volume::spec::PERSISTENT_VOLUME_RECLAIM_POLICY.is(volume, ReclaimPolicy::Recycle) {
        warnings.push(
            "spec.persistentVolumeReclaimPolicy: Recycle is deprecated: use Delete or Retain".to_owned(),
        );
    }
    let terms =
        FieldRef::in_object(volume, persistent_volume::spec::node_affinity::required::NODE_SELECTOR_TERMS);
    for term in terms.elements() {
        deprecated_labels::check_term(&term, warnings);
    }
}

/// Warns if a quota allows higher requests than limits.
fn check_quota(quota: &Object, warnings: &mut Vec<String>) {
    let hard = resource_quota::spec::HARD.get(quota);
    for resource in ["cpu", "memory", "ephemeral-storage"] {
        let requests = format!("requests.{resource}");
        let limits = format!("limits.{resource}");
        let requested = hard.get(&requests).or_else(|| hard.get(resource));
        if let (Some(requested), Some(limit)) = (requested, hard.get(&limits))
            && requested > limit
        {
            warnings.push(format!("spec.hard[{limits}] is less than the quota for requests"));
        }
    }
}

fn check_peers(policy: &Object, warnings: &mut Vec<String>) {
    let ingress = FieldRef::in_object(policy, network_policy::spec::INGRESS).elements();
    let egress = FieldRef::in_object(policy, network_policy::spec::EGRESS).elements();
    let sources = ingress.iter().flat_map(|rule| rule.items(network_policy_ingress_rule::FROM));
    let targets = egress.iter().flat_map(|rule| rule.items(network_policy_egress_rule::TO));
    for peer in sources.chain(targets) {
        address_form::check_range(&peer.at(network_policy_peer::ip_block::CIDR), warnings);
        for range in peer.items(network_policy_peer::ip_block::EXCEPT) {
            address_form::check_range(&range, warnings);
        }
    }
}
