//! What the built-in provisioner cannot give. Its volumes are plain folders on one node.

use xebec_api::object::Object;

use crate::field_ref::FieldRef;

/// Something that a claim or its class asks for in vain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnmetDemand {
    /// A clause that names the field.
    pub cause: String,
    /// A clause that says what to do.
    pub fix: String,
}

/// The first demand of a claim or its class that a folder cannot meet.
#[must_use]
pub fn find_unmet_demand(claim: &Object, class: &Object) -> Option<UnmetDemand> {
    let spec = FieldRef::field(claim, "spec");
    let unmet = |what: &str, object: &str, change: &str| {
        Some(UnmetDemand {
            cause: format!(
                "a volume of the class {} is a folder on one node and cannot have {what}",
                class.name()
            ),
            fix: format!("create the {object} again {change}, or use the class of a CSI driver"),
        })
    };
    if let Some(mode) = spec.items("accessModes").iter().find(|mode| mode.text().ends_with("Many")) {
        return unmet(&format!("the access mode {}", mode.text()), "claim", "with ReadWriteOnce");
    }
    if spec.text_of("volumeMode") == "Block" {
        return unmet("the volumeMode Block", "claim", "with Filesystem");
    }
    if class.text(&["volumeBindingMode"]) == "Immediate" {
        return unmet("the volumeBindingMode Immediate", "class", "with WaitForFirstConsumer");
    }
    let of_claim = ["selector", "dataSource", "dataSourceRef", "volumeAttributesClassName"];
    let of_claim = of_claim.map(|field| (spec.key(field), "claim"));
    let of_class = ["parameters", "mountOptions"].map(|field| (FieldRef::field(class, field), "class"));
    let (field, object) = of_claim.into_iter().chain(of_class).find(|(field, _)| !field.is_empty())?;
    unmet(&field.path, object, "without that field")
}
