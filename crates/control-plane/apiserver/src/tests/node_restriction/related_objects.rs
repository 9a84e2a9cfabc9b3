//! A node's access to volumes, devices and mirror pods: only to its own.

use xebec_json::{Value, json};

use super::{node, refusal};
use crate::tests::{TestServer, api, object, target};
use crate::{AccessRequest, Patch};

/// A pod on `n1` with a claim, whose CSI volume is attached.
async fn cluster() -> TestServer {
    let api = api().await;
    let create = async |plural, name: &str, spec: Value| {
        api.create(plural, object(json!({"metadata": {"name": name}, "spec": spec}))).await
    };
    let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    let devices = json!([{"name": "d", "resourceClaimName": "gpu"}]);
    let containers = json!([{"name": "a", "image": "b"}]);
    let pod =
        json!({"nodeName": "n1", "containers": containers, "volumes": volumes, "resourceClaims": devices});
    create("pods", "p", pod).await;
    let modes = json!(["ReadWriteOnce"]);
    let size = json!({"storage": "1Gi"});
    let claim = json!({"accessModes": modes, "resources": {"requests": size}, "volumeName": "disk"});
    create("persistentvolumeclaims", "data", claim).await;
    let secret = |name| json!({"namespace": "csi", "name": name});
    let csi = json!({"driver": "d", "volumeHandle": "h", "nodeStageSecretRef": secret("stage"),
        "controllerPublishSecretRef": secret("controller")});
    for (name, claim) in [("disk", "data"), ("folder", "gone")] {
        let claim = json!({"namespace": "default", "name": claim});
        let spec = json!({"accessModes": modes, "capacity": size, "csi": csi, "claimRef": claim});
        create("persistentvolumes", name, spec).await;
    }
    let own = json!({"metadata": {"labels": {"xebec.io/local-path-node": "n1"}}});
    api.patch(&target("persistentvolumes", "folder"), own).await;
    let attachment = json!({"attacher": "d", "nodeName": "n1", "source": {"persistentVolumeName": "disk"}});
    create("volumeattachments", "a", attachment).await;
    api
}

/// The nodes that may make a request, written as `verb group:resource namespace name selector`.
fn allowed_nodes(api: &TestServer, request: &str) -> String {
    let words: Vec<&str> = request.split(' ').map(|word| if word == "-" { "" } else { word }).collect();
    let (group, resource) = words[1].split_once(':').unwrap_or(("", words[1]));
    let selector = words.get(4).copied().unwrap_or_default();
    let request = AccessRequest {
        field_selector: selector,
        label_selector: selector,
        ..AccessRequest::new(words[0], group, resource, words[2], words[3])
    };
    let allows = |name: &&str| api.0.authorizer().allows(&api.0.state(), &node(name).user, &request);
    ["n1", "n2"].into_iter().filter(allows).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn a_node_reaches_only_what_belongs_to_it() {
    let api = cluster().await;
    for (request, expected) in [
        ("get persistentvolumeclaims default data", "n1"),
        ("get persistentvolumeclaims default other", ""),
        ("get persistentvolumeclaims before data", ""),
        ("get persistentvolumeclaims later data", ""),
        ("list persistentvolumeclaims default -", ""),
        ("update persistentvolumeclaims default data", ""),
        ("patch persistentvolumeclaims/status default data", "n1"),
        ("get persistentvolumes - disk", "n1"),
        ("get persistentvolumes - folder", "n1"),
        ("update persistentvolumes - folder", ""),
        ("delete persistentvolumes - folder", ""),
        ("watch persistentvolumes - - xebec.io/local-path-node=n2", "n2"),
        ("list persistentvolumes - - xebec.io/local-path-node!=n2", ""),
        ("get secrets csi stage", "n1"),
        ("get secrets default stage", ""),
        ("get secrets csi controller", ""),
        ("watch storage.k8s.io:csidrivers - -", "n1 n2"),
        ("patch storage.k8s.io:csinodes - n2", "n2"),
        ("get storage.k8s.io:volumeattachments - a", "n1"),
        ("delete storage.k8s.io:volumeattachments - a", ""),
        ("get resource.k8s.io:resourceclaims default gpu", "n1"),
        ("deletecollection resource.k8s.io:resourceslices - - spec.nodeName=n2", "n2"),
        ("list resource.k8s.io:resourceslices - -", ""),
        ("watch certificates.k8s.io:clustertrustbundles - -", "n1 n2"),
        ("watch certificates.k8s.io:podcertificaterequests - - spec.nodeName=n1", "n1"),
    ] {
        assert_eq!(allowed_nodes(&api, request), expected, "{request}");
    }
}

#[tokio::test]
async fn a_node_deletes_its_volume_only_when_that_is_to_be_reclaimed() {
    let api = cluster().await;
    let volume = target("persistentvolumes", "folder");
    api.patch(&volume.clone().subresource("status"), json!({"status": {"phase": "Released"}})).await;
    assert_eq!(allowed_nodes(&api, "delete persistentvolumes - folder"), "");
    api.patch(&volume, json!({"spec": {"persistentVolumeReclaimPolicy": "Delete"}})).await;
    assert_eq!(allowed_nodes(&api, "delete persistentvolumes - folder"), "", "a user is binding it anew");
    api.patch(&target("persistentvolumes", "folder"), json!({"spec": {"claimRef": {"uid": "1"}}})).await;
    assert_eq!(allowed_nodes(&api, "delete persistentvolumes - folder"), "n1");
}

#[tokio::test]
async fn a_node_marks_its_disk_as_formatted_once_and_changes_nothing_else() {
    let api = cluster().await;
    let volume = target("persistentvolumes", "folder");
    let mark = |value| json!({"metadata": {"annotations": {"xebec.io/formatted": value}}});
    let provisioner = json!({"pv.kubernetes.io/provisioned-by": "xebec.io/local-disk"});
    api.patch(&volume, json!({"metadata": {"annotations": provisioner}})).await;
    api.patch(&volume, mark("false")).await;
    assert_eq!(allowed_nodes(&api, "patch persistentvolumes - folder"), "n1");
    let mut more = mark("true");
    more["spec"] = json!({"persistentVolumeReclaimPolicy": "Delete"});
    for (patch, is_allowed) in [(more, false), (mark("true"), true), (mark("false"), false)] {
        let outcome = api.0.patch(&node("n1"), &volume, &Patch::Merge(patch.clone())).await.map(drop);
        assert_eq!(outcome.is_ok(), is_allowed, "{patch}: {outcome:?}");
    }
}

#[tokio::test]
async fn a_node_reports_only_its_own_part_of_a_status() {
    let api = cluster().await;
    let more = "change more of a claim than the progress of its expansion";
    let claims = json!({"resourceClaimStatuses": [{"name": "d", "resourceClaimName": "other"}]});
    for (plural, name, patch, expected) in [
        ("persistentvolumeclaims", "data", json!({"status": {"capacity": {"storage": "2Gi"}}}), ""),
        ("persistentvolumeclaims", "data", json!({"status": {"phase": "Lost"}}), more),
        ("persistentvolumeclaims", "data", json!({"metadata": {"labels": {"a": "b"}}}), more),
        ("pods", "p", json!({"status": claims}), "change status.resourceClaimStatuses of a pod"),
    ] {
        let status = target(plural, name).subresource("status");
        assert_eq!(refusal(api.0.patch(&node("n1"), &status, &Patch::Merge(patch)).await), expected);
    }
}

#[tokio::test]
async fn a_node_creates_only_mirror_pods_that_refer_to_nothing() {
    let api = api().await;
    let uid = api.create("nodes", object(json!({"metadata": {"name": "n1"}}))).await.uid().to_owned();
    let owner = json!({"apiVersion": "v1", "kind": "Node", "name": "n1", "uid": uid, "controller": true});
    let mirror = object(json!({
        "metadata": {"name": "p", "annotations": {"kubernetes.io/config.mirror": "1"}, "ownerReferences": [owner]},
        "spec": {"nodeName": "n1", "containers": [{"name": "a", "image": "b"}]},
    }));
    for (path, value, expected) in [
        (["metadata", "annotations"], json!({}), "without the annotation"),
        (["metadata", "ownerReferences"], json!([]), "only owner"),
        (["spec", "nodeName"], json!("n2"), "another spec.nodeName"),
        (["spec", "serviceAccount"], json!("default"), "as with serviceAccount"),
        (["spec", "volumes"], json!([{"name": "v", "secret": {"secretName": "s"}}]), "as with secret"),
    ] {
        let mut pod = mirror.clone();
        pod.set(&path, value);
        let refusal = refusal(api.0.create(&node("n1"), &target("pods", ""), pod).await);
        assert!(refusal.contains(expected), "{refusal}");
    }
    let created = api.0.create(&node("n1"), &target("pods", ""), mirror).await.expect("a mirror pod");
    assert_eq!(
        (created.text(&["spec", "serviceAccountName"]), created.get(&["spec", "volumes"])),
        ("", None)
    );
}

#[tokio::test]
async fn naming_the_volume_of_another_claim_gives_no_access_to_its_secret() {
    let api = cluster().await;
    let other = json!({"spec": {"claimRef": {"name": "other"}}});
    api.patch(&target("persistentvolumes", "disk"), other).await;
    assert_eq!(allowed_nodes(&api, "get secrets csi stage"), "");
}
