//! Stage 5: adds or restores the fields that the server sets.

use std::collections::HashSet;

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_messages::pod_rejection::{IS_FORBIDDEN, missing_account};
use xebec_model::object::metadata::OWNER_REFERENCES;
use xebec_model::pod::spec;
use xebec_state::Key;
use xebec_validation::preparation;

use super::AdmissionContext;
use super::plugins::{account_token, memory_toleration, node_tolerations, priority, token_volume};
use crate::OptionalPlugin;

pub(crate) fn run(
    admission: &AdmissionContext<'_>,
    new: &mut Object,
    old: Option<&Object>,
) -> Result<(), ApiError> {
    let row = &admission.target.row;
    drop_repeated_owners(new);
    match old {
        None => preparation::prepare_create(row, new),
        Some(old) => {
            preparation::prepare_update(row, new, old);
            row.strategy.record_change_time(new, old, admission.now);
        }
    }
    if row.storage_name() == "secrets" {
        account_token::add(admission, new)?;
    }
    if row.storage_name() == "pods" {
        if let Some(old) = old {
            memory_toleration::restore(new, old);
        }
        node_tolerations::add(new, old);
        token_volume::restore(new, old);
        if old.is_none() {
            admit_pod(admission, new)?;
        }
    }
    Ok(())
}

/// Operators append their reference without looking. Kubernetes keeps one of those that are equal.
fn drop_repeated_owners(object: &mut Object) {
    if OWNER_REFERENCES.get(object).len() > 1 {
        let mut seen = HashSet::new();
        OWNER_REFERENCES.retain(object, |owner| seen.insert(owner.json().clone()));
    }
}

/// The ServiceAccount of a pod must exist. `default` is created automatically.
fn account_exists(admission: &AdmissionContext<'_>, pod: &Object, name: &str) -> Result<(), ApiError> {
    let namespace = pod.namespace();
    if name == "default" || admission.state.get(&Key::new("serviceaccounts", namespace, name)).is_some() {
        return Ok(());
    }
    let message = format!("pods {:?}{IS_FORBIDDEN}{}", pod.name(), missing_account(namespace, name));
    Err(ApiError::new(Reason::Forbidden, message))
}

fn admit_pod(admission: &AdmissionContext<'_>, pod: &mut Object) -> Result<(), ApiError> {
    // The mirror pod of a node has no account.
    if admission.ctx.user.node().is_none() && admission.settings.runs(OptionalPlugin::ServiceAccount) {
        give_account(admission, pod)?;
    }
    if admission.settings.runs(OptionalPlugin::Priority) {
        priority::resolve(admission, pod)?;
    }
    Ok(())
}

/// Sets the ServiceAccount `default` unless the pod names one.
fn give_account(admission: &AdmissionContext<'_>, pod: &mut Object) -> Result<(), ApiError> {
    let given = spec::SERVICE_ACCOUNT_NAME.non_empty(pod).or(spec::SERVICE_ACCOUNT.non_empty(pod));
    let name = given.unwrap_or("default").to_owned();
    spec::SERVICE_ACCOUNT_NAME.set(pod, &name);
    account_exists(admission, pod, &name)?;
    spec::SERVICE_ACCOUNT.set(pod, name);
    token_volume::add(admission, pod)
}
