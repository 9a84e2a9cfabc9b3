//! Finds the pod for an argument: POD, or TYPE/NAME for the pods that a workload or a Service selects.
//! Running pods come first.

use anyhow::{Result, anyhow, bail};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_client::ListParams;
use xebec_ctl_core::containers::{DEFAULT_CONTAINER, default_container};
use xebec_model::sleep_names::is_asleep;
use xebec_model::{PodPhase, container, pod, service, workload};

use crate::output::Output;
use crate::session::Session;

/// Finds the pod for `word`.
///
/// # Errors
/// The object does not exist or has no pods.
pub(crate) async fn find_pod(session: &Session, word: &str) -> Result<Object> {
    Ok(find_pods(session, word).await?.swap_remove(0))
}

/// Finds all pods for `word`, at least one. The preferred pod comes first.
///
/// # Errors
/// The object does not exist or has no pods.
pub(crate) async fn find_pods(session: &Session, word: &str) -> Result<Vec<Object>> {
    let Some((kind, name)) = word.split_once('/') else {
        return Ok(vec![session.client.get(pod::KIND, &session.namespace, word).await?]);
    };
    let owner = session.resolve_kind(kind).await?;
    let object = session.client.get(owner, session.namespace_for(owner), name).await?;
    if owner.built_in_kind() == Some("Pod") {
        return Ok(vec![object]);
    }
    if is_asleep(&object) {
        bail!(
            "{word} is asleep, so it has no pod: connect to its Service, or run `xctl rollout restart {word}`"
        );
    }
    let selector = pod_selector(&object)
        .ok_or_else(|| anyhow!("{word} selects no pods by labels: name a pod instead"))?;
    let mut pods = list_selected_pods(session, selector.to_string()).await?;
    pods.sort_by_key(|pod| pod::phase(pod) != PodPhase::Running);
    Ok(pods)
}

/// `spec.selector` in either of its forms. `None` if it would select every pod.
fn pod_selector(object: &Object) -> Option<LabelSelector> {
    [
        LabelSelector::from_pairs(service::spec::SELECTOR.get(object)),
        workload::spec::SELECTOR.get(object).parse(),
    ]
    .into_iter()
    .find(|it| !it.is_empty())
}

/// Selects the named container, the annotated default container, or the first one. Prints a note if the first
/// of several is used.
///
/// # Errors
/// The pod has no container of that name.
pub(crate) fn select_container(pod: &Object, requested: &str, out: &mut Output) -> Result<String> {
    let regular: Vec<&str> = pod::spec::CONTAINERS.get(pod).map(|it| container::NAME.get(it)).collect();
    let exists = |name: &str| pod::find_container(pod, name).is_some();
    if !requested.is_empty() {
        let found = exists(requested).then(|| requested.to_owned());
        return found.ok_or_else(|| {
            anyhow!("pod {} has no container {requested:?}: it has {}", pod.name(), regular.join(", "))
        });
    }
    let chosen = default_container(pod);
    if regular.len() > 1 && pod.annotation(DEFAULT_CONTAINER) != Some(chosen) {
        // A closed stderr is no reason to stop.
        let _ = out.note(format!("Defaulted container {chosen:?} out of: {}", regular.join(", ")));
    }
    Ok(chosen.to_owned())
}

/// Lists the pods with these labels, at least one.
///
/// # Errors
/// No pod has these labels.
pub(crate) async fn list_selected_pods(session: &Session, label_selector: String) -> Result<Vec<Object>> {
    let params = ListParams { label_selector, ..ListParams::default() };
    let pods = session.client.list(pod::KIND, &session.namespace, &params).await?.items;
    if pods.is_empty() {
        bail!(
            "no matching pods in namespace {}: `xctl get pods --show-labels` lists the existing labels",
            session.namespace
        );
    }
    Ok(pods)
}
