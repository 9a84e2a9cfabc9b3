//! Explains pods that the API server rejects: because of a quota, a limit range, Pod Security, or a
//! missing object.

use xebec_apimachinery::object::Object;
use xebec_messages::pod_rejection::{self, PodRejection};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::wording::{inline_message, list};

/// Explains why the pods of `object` cannot be created, from the API server's message.
pub(crate) fn explain(facts: &ClusterFacts, object: &Object, message: &str) -> Explanation {
    let message = inline_message(message);
    let cause = pod_rejection::cause(&message);
    let summary = format!("cannot create its pods: {cause}.");
    Explanation::unhealthy(object, summary).fix(suggest_fix(
        facts,
        object.namespace(),
        PodRejection::parse(cause),
    ))
}

fn suggest_fix(facts: &ClusterFacts, namespace: &str, rejection: PodRejection<'_>) -> String {
    match rejection {
        PodRejection::QuotaExceeded(quota) => {
            let edit = facts.command(namespace, format!("edit resourcequota {quota}"));
            format!("Raise the ResourceQuota with {edit}, or delete or shrink other pods in the namespace.")
        }
        PodRejection::MissingResources(fields) => {
            format!(
                "Set {} in the resources of each container, as the ResourceQuota requires.",
                list(&fields)
            )
        }
        PodRejection::PodSecurity => format!(
            "Correct these fields in the pod template, or ask the administrator of namespace {namespace} \
             to relax the label pod-security.kubernetes.io/enforce."
        ),
        PodRejection::NameTaken(pod) => {
            format!("Free the name with {}.", facts.command(namespace, format!("delete pod {pod}")))
        }
        PodRejection::OldClaim(claim) => {
            format!("See what delays it with {}.", facts.command(namespace, format!("why pvc/{claim}")))
        }
        PodRejection::LimitRange => {
            "Set the resources of its containers within the LimitRange of the namespace.".to_owned()
        }
        PodRejection::MissingAccount(name) => {
            let create =
                facts.command(namespace, format!("create serviceaccount {}", name.unwrap_or("NAME")));
            format!("Create it with {create}, or correct serviceAccountName in the template.")
        }
        PodRejection::MissingPriorityClass => {
            "Create the PriorityClass, or correct priorityClassName in the template.".to_owned()
        }
        PodRejection::Other => "Correct the pod template, or change the policy that rejects it.".to_owned(),
    }
}
