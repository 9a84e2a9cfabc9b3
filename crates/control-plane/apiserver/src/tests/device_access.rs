//! Who may reach other claims' devices, and who may write which part of a claim's status.

use xebec_json::json;

use super::rbac::{binding, person, put, role};
use super::{admin, api, object, target, user};
use crate::Patch;

#[tokio::test]
async fn admin_access_and_each_part_of_the_status_need_their_own_grant() {
    let api = api().await;
    let request = json!({"name": "r", "exactly": {"deviceClassName": "gpu", "adminAccess": true}});
    let claim = object(json!({"metadata": {"name": "c"}, "spec": {"devices": {"requests": [request]}}}));
    let refusal =
        api.0.create(&admin(), &target("resourceclaims", ""), claim.clone()).await.expect_err("no label");
    assert!(refusal.message.contains("requests[0].exactly.adminAccess: Forbidden"), "{refusal}");
    let label = json!({"metadata": {"labels": {"resource.kubernetes.io/admin-access": "true"}}});
    api.patch(&target("namespaces", "default"), label).await;
    api.create("resourceclaims", claim).await;

    let status = target("resourceclaims", "c").subresource("status");
    let results =
        ["a.io", "b.io"].map(|driver| json!({"request": "r", "driver": driver, "pool": "p", "device": "d"}));
    let term = json!({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]});
    let allocation = json!({"devices": {"results": results}, "nodeSelector": {"nodeSelectorTerms": [term]}});
    api.patch(&status, json!({"status": {"allocation": allocation}})).await;

    let account = "system:serviceaccount:default:driver";
    let rules = json!([
        {"verbs": ["patch"], "apiGroups": ["*"], "resources": ["resourceclaims/status"]},
        {"verbs": ["associated-node:patch"], "apiGroups": ["*"], "resources": ["resourceclaims/driver"], "resourceNames": ["a.io"]},
    ]);
    put(&api, role("ClusterRole", "driver", rules)).await;
    put(&api, binding("ClusterRoleBinding", "driver", ("ClusterRole", "driver"), person(account))).await;
    let report = |driver: &str| json!({"devices": [{"driver": driver, "pool": "p", "device": "d"}]});
    for (node, change, expected) in [
        ("n1", json!({"allocation": null}), "cannot update resource \"resourceclaims/binding\""),
        ("n2", report("a.io"), "cannot arbitrary-node:update"),
        ("n1", report("b.io"), "\"b.io\" is forbidden"),
        ("n1", report("a.io"), "written"),
    ] {
        let mut driver = user(account, &[]);
        driver.user.extra.insert("authentication.kubernetes.io/node-name".into(), vec![node.into()]);
        let outcome = api.0.patch(&driver, &status, &Patch::Merge(json!({"status": change}))).await;
        let outcome = outcome.map_or_else(|error| error.message, |_| "written".into());
        assert!(outcome.contains(expected), "{outcome}");
    }
}
