//! Lets a node request certificates only for its own pods, from the signers that their volumes name. Signers
//! trust the names in a request, so each is compared with the stored object.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Text};
use xebec_model::pod_certificate_request::spec;
use xebec_model::well_known::MIRROR_POD;
use xebec_model::{pod, volume, volume_projection};

use crate::pipeline::{AdmissionContext, forbidden};
use crate::store::lookup;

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
    let find = |resource: &str, namespace: &str, name: Field<Object, Text>, uid: Field<Object, Text>| {
        let noun = name.name().trim_end_matches("Name");
        let name = name.get(request);
        let found = lookup::find(admission.state, resource, namespace, name)
            .filter(|found| found.uid() == uid.get(request));
        found.ok_or_else(|| format!("{uid} is not the UID of {noun} {name:?}"))
    };
    let pod = find("pods", request.namespace(), spec::POD_NAME, spec::POD_UID)?;
    if spec::NODE_NAME.get(request) != node || pod::spec::NODE_NAME.get(&pod) != node {
        return Err(format!("node {node:?} may request certificates only for its own pods"));
    }
    find("nodes", "", spec::NODE_NAME, spec::NODE_UID)?;
    find("serviceaccounts", request.namespace(), spec::SERVICE_ACCOUNT_NAME, spec::SERVICE_ACCOUNT_UID)?;
    if spec::SERVICE_ACCOUNT_NAME.get(request) != pod::spec::SERVICE_ACCOUNT_NAME.get(&pod) {
        return Err("spec.serviceAccountName is not the ServiceAccount of the pod".to_owned());
    }
    let signer = spec::SIGNER_NAME.get(request);
    // A node writes the spec of a mirror pod itself.
    if pod.annotation(MIRROR_POD).is_some() || !names_signer(&pod, signer) {
        return Err(format!("the pod has no podCertificate volume of the signer {signer:?}"));
    }
    Ok(())
}

fn names_signer(pod: &Object, signer: &str) -> bool {
    let mut sources = pod::spec::VOLUMES.get(pod).flat_map(|volume| volume::projected::SOURCES.get(volume));
    sources.any(|source| volume_projection::pod_certificate::SIGNER_NAME.find(source) == Some(signer))
}
