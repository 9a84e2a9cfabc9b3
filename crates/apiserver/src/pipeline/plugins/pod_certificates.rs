//! Lets a node request certificates only for its own pods, from the signers that their volumes name. Signers
//! trust the names in a request, so each is compared with the stored object.

use xebec_api::error::ApiError;
use xebec_api::object::{self, Object};
use xebec_model::well_known::MIRROR_POD;
use xebec_state::Key;

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::codec;

/// Refuses a node's PodCertificateRequest that does not match one of its pods.
pub(crate) fn check(admission: &AdmissionContext<'_>, request: &Object) -> Result<(), ApiError> {
    let row = &admission.target.row;
    match admission.ctx.user.node() {
        Some(node) if row.built_in_kind() == Some("PodCertificateRequest") => {
            check_names(admission, node, request).map_err(|detail| forbidden(row, request.name(), &detail))
        }
        _ => Ok(()),
    }
}

fn check_names(admission: &AdmissionContext<'_>, node: &str, request: &Object) -> Result<(), String> {
    let spec = |field: &str| request.text(&["spec", field]);
    let find = |resource: &str, namespace: &str, prefix: &str| {
        let (name, uid) = (spec(&format!("{prefix}Name")), spec(&format!("{prefix}UID")));
        let entry = admission.state.get(&Key::new(resource, namespace, name));
        let found = entry.and_then(|entry| codec::decode(entry).ok()).filter(|found| found.uid() == uid);
        found.ok_or_else(|| format!("spec.{prefix}UID is not the UID of {prefix} {name:?}"))
    };
    let pod = find("pods", request.namespace(), "pod")?;
    if spec("nodeName") != node || pod.text(&["spec", "nodeName"]) != node {
        return Err(format!("node {node:?} may request certificates only for its own pods"));
    }
    find("nodes", "", "node")?;
    find("serviceaccounts", request.namespace(), "serviceAccount")?;
    if spec("serviceAccountName") != pod.text(&["spec", "serviceAccountName"]) {
        return Err("spec.serviceAccountName is not the ServiceAccount of the pod".to_owned());
    }
    // A node writes the spec of a mirror pod itself.
    if pod.annotation(MIRROR_POD).is_some() || !names_signer(&pod, spec("signerName")) {
        return Err(format!("the pod has no podCertificate volume of the signer {:?}", spec("signerName")));
    }
    Ok(())
}

fn names_signer(pod: &Object, signer: &str) -> bool {
    let sources = object::list(pod, &["spec", "volumes"])
        .filter_map(|volume| volume["projected"]["sources"].as_array());
    sources.flatten().any(|source| source["podCertificate"]["signerName"] == signer)
}
