//! Warnings for kinds with only one or two rules.

use xebec_api::object::Object;
use xebec_api::quantity::Quantity;
use xebec_model::tls_secret;
use xebec_model::well_known::INGRESS_CLASS;

use super::{address_form, byte_fractions, deprecated_labels};
use crate::field_ref::FieldRef;
use crate::resource_table::is_reserved_version;

const STORAGE_CLASS: &str = "volume.beta.kubernetes.io/storage-class";
const MOUNT_OPTIONS: &str = "volume.beta.kubernetes.io/mount-options";
const MOUNTABLE_SECRETS: &str = "kubernetes.io/enforce-mountable-secrets";

pub(super) fn check(kind: &str, object: &Object, is_new: bool, warnings: &mut Vec<String>) {
    let spec = FieldRef::field(object, "spec");
    match kind {
        "Ingress" if is_new && !spec.key("ingressClassName").is_set() => {
            check_annotation(object, INGRESS_CLASS, "use spec.ingressClassName", warnings);
        }
        "Secret" if object.text(&["type"]) == tls_secret::TLS_SECRET_TYPE => {
            warnings.extend(tls_secret::read(object).err().map(|error| format!("data: {error}")));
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
            if spec.key("service").is_set()
                && is_reserved_version(spec.text_of("group"), spec.text_of("version")) =>
        {
            warnings.push("spec.service: has no effect: the masters serve this API themselves".to_owned());
        }
        "ResourceQuota" => check_quota(&spec.key("hard"), warnings),
        "PersistentVolumeClaim" => {
            check_annotation(object, STORAGE_CLASS, "use spec.storageClassName", warnings);
            byte_fractions::check_resources(&spec.key("resources"), warnings);
        }
        "StatefulSet" => {
            for claim in spec.items("volumeClaimTemplates") {
                byte_fractions::check_resources(&claim.key("spec").key("resources"), warnings);
            }
        }
        "PersistentVolume" => check_volume(object, &spec, warnings),
        "RuntimeClass" => {
            let selector = FieldRef::field(object, "scheduling").key("nodeSelector");
            deprecated_labels::check_selector(&selector, warnings);
        }
        "StorageClass" => {
            for topology in FieldRef::field(object, "allowedTopologies").elements() {
                deprecated_labels::check_expressions(&topology, "matchLabelExpressions", warnings);
            }
        }
        "Node" => {
            for range in spec.items("podCIDRs") {
                address_form::check_range(&range, warnings);
            }
        }
        "NetworkPolicy" => check_peers(&spec, warnings),
        "EndpointSlice" => {
            if is_new && object.text(&["addressType"]) == "FQDN" {
                warnings.push("addressType: FQDN is deprecated, and such endpoints are ignored".to_owned());
            }
            check_addresses(&FieldRef::field(object, "endpoints").elements(), warnings);
        }
        "Endpoints" => {
            for subset in FieldRef::field(object, "subsets").elements() {
                for list in ["addresses", "notReadyAddresses"] {
                    for address in subset.items(list) {
                        address_form::check_address(&address.key("ip"), warnings);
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

fn check_volume(volume: &Object, spec: &FieldRef<'_>, warnings: &mut Vec<String>) {
    check_annotation(volume, STORAGE_CLASS, "use spec.storageClassName", warnings);
    check_annotation(volume, MOUNT_OPTIONS, "use spec.mountOptions", warnings);
    if spec.text_of("persistentVolumeReclaimPolicy") == "Recycle" {
        warnings.push(
            "spec.persistentVolumeReclaimPolicy: Recycle is deprecated: use Delete or Retain".to_owned(),
        );
    }
    for term in spec.key("nodeAffinity").key("required").items("nodeSelectorTerms") {
        deprecated_labels::check_expressions(&term, "matchExpressions", warnings);
    }
}

/// Warns if a quota allows higher requests than limits.
fn check_quota(hard: &FieldRef<'_>, warnings: &mut Vec<String>) {
    let amount = |name: &str| hard.value.get(name).and_then(Quantity::from_json);
    for resource in ["cpu", "memory", "ephemeral-storage"] {
        let (requests, limits) = (format!("requests.{resource}"), format!("limits.{resource}"));
        let requested = amount(&requests).or_else(|| amount(resource));
        if let (Some(requested), Some(limit)) = (requested, amount(&limits))
            && requested > limit
        {
            warnings.push(format!("spec.hard[{limits}] is less than the quota for requests"));
        }
    }
}

fn check_peers(spec: &FieldRef<'_>, warnings: &mut Vec<String>) {
    for (rules, peers) in [("ingress", "from"), ("egress", "to")] {
        for peer in spec.items(rules).iter().flat_map(|rule| rule.items(peers)) {
            let block = peer.key("ipBlock");
            address_form::check_range(&block.key("cidr"), warnings);
            block.items("except").iter().for_each(|range| address_form::check_range(range, warnings));
        }
    }
}

fn check_addresses(endpoints: &[FieldRef<'_>], warnings: &mut Vec<String>) {
    for address in endpoints.iter().flat_map(|endpoint| endpoint.items("addresses")) {
        address_form::check_address(&address, warnings);
    }
}
