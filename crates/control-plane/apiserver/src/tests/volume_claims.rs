//! Admission of claims: the default class, the protection finalizer and changes of size.

use xebec_json::{Value, json};

use super::{admin, api, object, target};
use crate::Patch;

fn size(amount: &str) -> Value {
    json!({"requests": {"storage": amount}})
}

#[tokio::test]
async fn a_claim_gets_the_default_class_and_grows_as_that_allows() {
    let api = api().await;
    let annotations = json!({"storageclass.kubernetes.io/is-default-class": "true"});
    let class =
        json!({"metadata": {"name": "disk", "annotations": annotations}, "provisioner": "example.com/p"});
    api.create("storageclasses", object(class)).await;
    for (name, class, expected) in [("data", Value::Null, "disk"), ("classless", json!(""), "")] {
        let spec =
            json!({"accessModes": ["ReadWriteOnce"], "resources": size("2Gi"), "storageClassName": class});
        let claim = api.create("pvc", object(json!({"metadata": {"name": name}, "spec": spec}))).await;
        assert_eq!(claim.get(&["spec", "storageClassName"]), Some(&json!(expected)));
        assert_eq!(claim.get(&["metadata", "finalizers"]), Some(&json!(["kubernetes.io/pvc-protection"])));
    }
    let resize = async |amount: &str| {
        let patch = Patch::Merge(json!({"spec": {"resources": size(amount)}}));
        api.0
            .patch(&admin(), &target("pvc", "data"), &patch)
            .await
            .err()
            .map(|it| it.message)
            .unwrap_or_default()
    };
    let bound = json!({"status": {"phase": "Bound", "capacity": {"storage": "2Gi"}}});
    api.patch(&target("pvc", "data").subresource("status"), bound).await;
    assert!(resize("9Gi").await.contains("set its allowVolumeExpansion"));
    api.patch(&target("storageclasses", "disk"), json!({"allowVolumeExpansion": true})).await;
    assert_eq!(resize("9Gi").await, "");
    assert_eq!(resize("3Gi").await, "", "an expansion that has not happened may be reduced");
    assert!(resize("1Gi").await.contains("can not be less than status.capacity"));
}
