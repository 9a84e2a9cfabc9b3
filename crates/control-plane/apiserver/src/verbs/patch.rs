//! Patch: applies a change to the stored object and retries when others change the object
//! meanwhile.
//!
//! A patch with `metadata.resourceVersion` applies to that version only.

pub(crate) mod operations;
mod pointer;

use std::borrow::{Borrow, Cow};
use std::future::ready;

use futures::future::BoxFuture;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::{SmolStr, Value};
use xebec_model::object;
use xebec_model::workload::spec::selector::MATCH_LABELS;
use xebec_schema::{schema_table, strategic_merge, written_fields};

use super::{read_converted, scale, stored_form, update};
use crate::Warnings;
use crate::object_rules::managed_fields::FieldOwners;
use crate::pipeline::decode::BodyKind;
use crate::pipeline::{ReceivedBody, Selectors, WriteRequest};
use crate::{ApiServer, Patch, RequestContext, Target, Verb};

const NO_STRATEGIC_MERGE: &str = "this kind supports only merge and JSON patches, and server-side apply";

impl ApiServer {
    /// Patches an object, or one part of it through a subresource.
    ///
    /// # Errors
    /// [`ApiError`]; `Invalid` or `BadRequest` if the result is not a valid object.
    pub fn patch<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
        patch: &'a Patch,
    ) -> BoxFuture<'a, Result<Object, ApiError>> {
        Box::pin(self.patch_from(
            ctx,
            target,
            Box::pin(ready(Ok(ReceivedBody::patch(false, move || Ok(patch))))),
        ))
    }

    /// Like [`ApiServer::patch`], with a body that is received and decoded after authorization.
    pub(crate) async fn patch_from<'b, P: Borrow<Patch> + Sync>(
        &self,
        ctx: &RequestContext,
        target: &Target,
        body: BoxFuture<'_, Result<ReceivedBody<'b, P>, ApiError>>,
    ) -> Result<Object, ApiError> {
        let body = async {
            target.check_scope(true)?;
            target.check_name()?;
            body.await
        };
        let handler = move |patch: P| async move {
            ctx.audit.record_patch(patch.borrow());
            let patch = patch.borrow();
            let write = &WriteRequest::new(self.admission_control(), ctx, target);
            let patched = self.proposer().commit(ctx, |state| async move {
                let admission = write.on(&state);
                let old = read_converted(admission.kinds, &state, admission.target).await?;
                let base = match target.subresource.as_str() {
                    "scale" => scale::from_object(&target.row, &old),
                    _ => stored_form::decode(target, old.clone()),
                };
                let mut request = apply(base, patch, old.resource_version(), &ctx.warnings)?;
                if request.name().is_empty() {
                    return Err(bad_request("metadata.name: a patch may not remove the name of its object"));
                }
                update::check_body(ctx, &mut request, target, BodyKind::Patch)?;
                let request = stored_form::encode(target, request, Some(&old))?;
                update::decide(&admission, request, &old, FieldOwners::Compared).await
            });
            patched.await.map(|patched| stored_form::decode(target, patched))
        };
        self.run_with_body(ctx, Verb::Patch, target, Selectors::default(), body, handler).await
    }
}

/// Applies the patch to `base`. The result has a `resourceVersion` only if the patch sets one: the
/// version of `base` is not a precondition.
fn apply(base: Object, patch: &Patch, current: &str, warnings: &Warnings) -> Result<Object, ApiError> {
    let facts = schema_table::for_kind(base.api_version(), base.kind());
    // The paths of a JSON patch refer to the object as clients see it.
    let mut value =
        if matches!(patch, Patch::Json(_)) { written_fields::completed(base) } else { base.into_value() };
    match patch {
        Patch::Merge(patch) if patch.is_object() && facts.is_none() => {
            xebec_json::merge_patch(&mut value, patch)
        }
        Patch::Merge(patch) if patch.is_object() => {
            let mut patch = patch.clone();
            prune_nulls_in_lists(&mut patch, false, warnings);
            xebec_json::merge_patch(&mut value, &patch);
        }
        Patch::Merge(_) => return Err(bad_request("a merge patch must be a JSON object")),
        Patch::Json(patch) => operations::apply(&mut value, patch)?,
        Patch::Strategic(patch) => {
            let (Value::Object(map), Some(patch)) = (value, patch.as_object()) else {
                return Err(bad_request("a strategic merge patch must be a JSON object"));
            };
            // As for custom resources in Kubernetes: the merge keys of their lists are unknown.
            let facts =
                facts.ok_or_else(|| ApiError::new(Reason::UnsupportedMediaType, NO_STRATEGIC_MERGE))?;
            // Kubernetes ignores the type in such a patch. Ansible sends a Deployment's to its `scale`.
            let mut patch = Cow::Borrowed(patch);
            let is_type = |key: &SmolStr| key == object::API_VERSION.name() || key == object::KIND.name();
            if patch.keys().any(is_type) {
                patch.to_mut().retain(|key, _| !is_type(key));
            }
            let patched = strategic_merge::apply(facts, map, &patch);
            value = Value::Object(
                patched.map_err(|error| bad_request(format!("the patch cannot be applied: {error}")))?,
            );
        }
    }
    let Value::Object(map) = value else {
        return Err(bad_request("the result of the patch is not an object"));
    };
    let mut object = Object::from_map(map);
    if object.resource_version() == current {
        object::metadata::RESOURCE_VERSION.remove(&mut object);
    }
    Ok(object)
}

/// To Kubernetes, a null in a merge patch also leaves an entry out within a list. It would otherwise become a zero.
#[allow(clippy::disallowed_methods, reason = "a patch has any shape")]
fn prune_nulls_in_lists(patch: &mut Value, is_in_list: bool, warnings: &Warnings) {
    match patch {
        Value::Array(items) => items.iter_mut().for_each(|item| prune_nulls_in_lists(item, true, warnings)),
        Value::Object(map) => {
            if is_in_list
                && let Some(Value::Object(labels)) = map.get(MATCH_LABELS.name())
                && let Some((label, _)) = labels.iter().find(|(_, value)| value.is_null())
            {
                warnings.add(format!(
                    "matchLabels: {label:?} is null and is left out, so the selector matches more"
                ));
            }
            map.retain(|_, value| !(is_in_list && value.is_null()));
            map.values_mut().for_each(|value| prune_nulls_in_lists(value, is_in_list, warnings));
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use xebec_json::json;

    fn json_value() -> impl Strategy<Value = Value> {
        let leaf =
            prop_oneof![Just(Value::Null), any::<i8>().prop_map(Value::from), "[a-c]".prop_map(Value::from)];
        leaf.prop_recursive(3, 16, 3, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
                prop::collection::btree_map("[a-d]", inner, 0..3)
                    .prop_map(|map| Value::Object(map.into_iter().collect())),
            ]
        })
    }

    fn map() -> impl Strategy<Value = xebec_json::Map> {
        prop::collection::btree_map("[a-d]", json_value(), 0..4).prop_map(|map| map.into_iter().collect())
    }

    /// RFC 7386, section 2, literally.
    fn merged(target: Value, patch: &Value) -> Value {
        let Value::Object(patch) = patch else { return patch.clone() };
        let mut target = if let Value::Object(map) = target { map } else { xebec_json::Map::new() };
        for (name, value) in patch {
            if value.is_null() {
                target.remove(name);
            } else {
                let old = target.remove(name).unwrap_or(Value::Null);
                target.insert(name.clone(), merged(old, value));
            }
        }
        Value::Object(target)
    }

    proptest! {
        #[test]
        fn merge_patches_follow_the_rfc_and_are_idempotent(base in map(), patch in map()) {
            let patch = Value::Object(patch);
            let once = apply(Object::from_map(base.clone()), &Patch::Merge(patch.clone()), "7", &Warnings::default()).expect("merges");
            prop_assert_eq!(&once.clone().into_value(), &merged(Value::Object(base), &patch));
            let twice = apply(once.clone(), &Patch::Merge(patch), "7", &Warnings::default()).expect("merges");
            prop_assert_eq!(once, twice);
        }
    }

    #[test]
    fn invalid_patches_are_rejected() {
        let base = || Object::from_map(xebec_json::Map::new());
        for (patch, expected) in [
            (Patch::Merge(json!([1])), "a merge patch must be a JSON object"),
            (Patch::Json(json!({"a": 1})), "a JSON patch must be a list of operations"),
            (Patch::Json(json!([{"op": "remove", "path": "/a"}])), "the server rejected the JSON patch"),
            (
                Patch::Json(json!([{"op": "add", "path": "", "value": 3}])),
                "the result of the patch is not an object",
            ),
            (Patch::Strategic(json!([1])), "a strategic merge patch must be a JSON object"),
            (Patch::Strategic(json!({})), "this kind supports only merge and JSON patches"),
        ] {
            let error = apply(base(), &patch, "", &Warnings::default()).expect_err("refused");
            assert!(error.message.starts_with(expected), "{}", error.message);
        }
    }

    #[test]
    fn a_strategic_patch_keeps_the_type() {
        let scale = |replicas| xebec_json::json!({"apiVersion": "autoscaling/v1", "kind": "Scale", "spec": {"replicas": replicas}});
        let patch = Patch::Strategic(
            xebec_json::json!({"apiVersion": "apps/v1", "kind": "Deployment", "spec": {"replicas": 3}}),
        );
        assert_eq!(
            apply(Object::from_typed(&scale(1)), &patch, "1", &Warnings::default()).map(Object::into_value),
            Ok(scale(3))
        );
    }

    #[test]
    fn only_a_null_label_within_a_list_is_reported() {
        let peer = json!({"podSelector": {"matchLabels": {"app": "web", "team": null}}});
        let prune = |mut patch| {
            let warnings = Warnings::default();
            prune_nulls_in_lists(&mut patch, false, &warnings);
            warnings.take()
        };
        assert_eq!(
            prune(json!({"spec": {"ingress": [{"from": [peer]}]}})),
            [r#"matchLabels: "team" is null and is left out, so the selector matches more"#]
        );
        assert!(prune(json!({"spec": peer})).is_empty());
    }
}
