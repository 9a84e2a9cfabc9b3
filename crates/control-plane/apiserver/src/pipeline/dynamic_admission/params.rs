//! Finds the runs of a bound policy: one for each of its parameters, which are read from the state that
//! the request is decided on.

use xebec_admission::{ParamReference, Policy, PolicyBinding};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_schema::written_fields;
use xebec_state::State;

use super::DynamicAdmission;
use super::request_objects::RequestObjects;
use crate::pipeline::AdmissionContext;
use crate::store::{codec, lookup};
use crate::{Target, long_work};

/// The number of parameters that one binding may select.
const MAX_PARAMS: usize = 1000;

impl DynamicAdmission<'_> {
    /// The version for a policy, if both it and its binding match.
    pub(super) fn match_policy(
        &self,
        policy: &Policy,
        binding: &PolicyBinding,
        objects: &RequestObjects<'_>,
    ) -> Option<usize> {
        let version = self.find_version(&policy.matcher, objects)?;
        self.find_version(&binding.matcher, objects).and(Some(version))
    }

    /// The values of `params`. A policy without parameters runs once, with null.
    pub(super) async fn collect_params(
        &self,
        policy: &Policy,
        binding: &PolicyBinding,
    ) -> Result<Vec<Value>, String> {
        let (Some((api_version, kind)), Some(reference)) = (&policy.param_kind, &binding.params) else {
            return Ok(vec![Value::Null]);
        };
        let params = self.read_params(api_version, kind, reference).await;
        params.map_err(|error| format!("failed to configure binding: {error}"))
    }

    async fn read_params(
        &self,
        api_version: &str,
        kind: &str,
        reference: &ParamReference,
    ) -> Result<Vec<Value>, String> {
        let AdmissionContext { kinds, state, .. } = self.admission;
        let row = kinds.registry(state).by_kind(api_version, kind).cloned();
        let row = row.ok_or_else(|| {
            format!("failed to find resource referenced by paramKind: '{api_version}, Kind={kind}'")
        })?;
        let namespace = reference.resolve_namespace(row.namespaced, &self.request.namespace)?;
        let found = select(state, &Target::object(&row, namespace, &reference.name).stored(), reference);
        if found.is_empty() && reference.is_required {
            return Err("no params found for policy binding with `Deny` parameterNotFoundAction".into());
        }
        if found.len() > MAX_PARAMS {
            return Err(format!("paramRef.selector matches more than {MAX_PARAMS} objects: narrow it"));
        }
        let converted = kinds.convert(&row, found).await.map_err(|error| error.message)?;
        Ok(converted.into_iter().map(written_fields::completed).collect())
    }
}

fn select(state: &State, target: &Target, reference: &ParamReference) -> Vec<Object> {
    let resource = target.row.storage_name();
    if !target.name.is_empty() {
        return Vec::from_iter(lookup::find(state, resource, &target.namespace, &target.name));
    }
    let selected = lookup::select(state, resource, &target.namespace, &reference.selector);
    // A small request can get here, and the namespace can be large.
    long_work::run(true, || {
        selected.filter_map(|entry| codec::decode(entry).ok()).take(MAX_PARAMS + 1).collect()
    })
}
