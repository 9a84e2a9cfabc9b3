//! Nulls and empty values, as templates leave them, mean what they mean to Kubernetes.

use xebec_json::json;

use super::{admin, api, object, target};
use crate::Patch;

#[tokio::test]
async fn null_in_a_new_list_is_zero_to_a_strategic_patch_and_nothing_to_a_merge_patch() {
    let api = api().await;
    let with_min =
        |min| json!({"metadata": {"name": "a"}, "spec": {"limits": [{"type": "Pod", "min": min}]}});
    api.create("limitranges", object(with_min(json!({"cpu": "1"})))).await;
    let patch = with_min(json!({"cpu": null, "memory": "1"}));
    for (patch, expected) in [
        (Patch::Strategic(patch.clone()), json!({"cpu": "0", "memory": "1"})),
        (Patch::Merge(patch), json!({"memory": "1"})),
    ] {
        let patched = api.0.patch(&admin(), &target("limitranges", "a"), &patch).await.expect("valid");
        assert_eq!(patched.into_value()["spec"]["limits"][0]["min"], expected);
    }
}

#[tokio::test]
async fn null_in_a_replaced_selector_does_not_select_everything() {
    let api = api().await;
    let selecting =
        |app| json!({"metadata": {"name": "a"}, "spec": {"selector": {"matchLabels": {"app": app}}}});
    api.create("poddisruptionbudgets", object(selecting(Some("web")))).await;
    let patch = Patch::Strategic(selecting(None));
    let patched = api.0.patch(&admin(), &target("poddisruptionbudgets", "a"), &patch).await.expect("valid");
    assert_eq!(patched.into_value()["spec"], selecting(Some(""))["spec"]);
}
