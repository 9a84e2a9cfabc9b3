//! `CreateVolume`: what it asks for, and that no volume leaks.

use xebec_model::storage::SELECTED_NODE;

use super::*;
use crate::resources::CSI_DRIVERS;

fn creation(cluster: &mut TestCluster, outcome: Result<CsiAnswer, CallFailure>) -> NewVolume {
    match answer(cluster, outcome) {
        CsiRequest::Create(volume) => *volume,
        other => panic!("{other:?}"),
    }
}

fn select_node(cluster: &mut TestCluster, node: &str) {
    cluster.edit(VOLUME_CLAIMS, "default", "data", |claim| {
        claim.set(&["metadata", "annotations", SELECTED_NODE], node)
    });
}

#[test]
fn a_driver_gets_no_call_without_the_annotation() {
    let mut cluster = with_claim(&json!({}), &json!({}));
    cluster.edit(CSI_DRIVERS, "", "d.io", |driver| drop(driver.remove(&["metadata", "annotations"])));
    assert_eq!(next_task(&mut cluster), None);
    assert_eq!(binding(&cluster, "data"), "Pending ExternalProvisioning");
}

#[test]
fn the_class_and_the_claim_shape_the_call_and_the_volume() {
    let parameters = json!({"speed": "high", "csi.storage.k8s.io/fstype": "xfs",
        "csi.storage.k8s.io/provisioner-secret-name": "${pvc.name}",
        "csi.storage.k8s.io/provisioner-secret-namespace": "${pvc.namespace}",
        "csi.storage.k8s.io/node-stage-secret-name": "${pv.name}",
        "csi.storage.k8s.io/node-stage-secret-namespace": "keys"});
    let mut cluster = with_claim(&json!({"parameters": parameters, "mountOptions": ["noatime"]}), &json!({}));
    let name = format!("pvc-{}", stored_claim(&cluster, "data").uid());
    let task = next_task(&mut cluster).expect("a call is due");
    let (request, secrets) =
        begin(&mut cluster, &task, DriverCapabilities { has_topology: false, ..FULL }).expect("a call");
    let mode = AccessMode::SingleNodeMultiWriter;
    let mount_flags = vec!["noatime".into()];
    let expected = NewVolume {
        name: name.clone(),
        required_bytes: 2 * GIB,
        accesses: vec![VolumeAccess { mode, is_block: false, fs_type: "xfs".into(), mount_flags }],
        parameters: [("speed".into(), "high".into())].into(),
        mutable_parameters: StringMap::new(),
        source_volume_id: None,
        topologies: Vec::new(),
    };
    assert_eq!(request, CsiRequest::Create(Box::new(expected)));
    assert_eq!(
        (secrets.expose()["key"].as_str(), secrets.redact("-p secret").as_str()),
        ("secret", "-p ***")
    );

    end(&mut cluster, &task, Ok(created()));
    assert_eq!(binding(&cluster, "data"), format!("Bound {name} Provisioning ProvisioningSucceeded"));
    let volume = cluster.get(VOLUMES, "", &name).expect("the volume exists").into_value();
    let csi = json!({"driver": "d.io", "volumeHandle": "h", "fsType": "xfs",
        "nodeStageSecretRef": {"namespace": "keys", "name": name}});
    assert_eq!((&volume["spec"]["csi"], &volume["spec"]["mountOptions"]), (&csi, &json!(["noatime"])));

    delete(&mut cluster, VOLUME_CLAIMS, "data");
    let task = next_task(&mut cluster).expect("a call is due");
    assert_eq!(begin(&mut cluster, &task, FULL).expect("a call").1.expose(), secrets.expose());
}

#[test]
fn a_claim_that_is_deleted_during_the_call_leaves_no_volume() {
    let mut cluster = with_claim(&json!({}), &json!({}));
    let first = answer(&mut cluster, Err(failure(FailureKind::Uncertain)));
    delete(&mut cluster, VOLUME_CLAIMS, "data");
    assert_eq!(answer(&mut cluster, Ok(created())), first);
    assert_eq!(answer(&mut cluster, Ok(CsiAnswer::Deleted)), CsiRequest::Delete { volume_id: "h".into() });
    assert!(cluster.names(VOLUMES).is_empty() && cluster.names(VOLUME_CLAIMS).is_empty());
}

#[test]
fn a_rejected_claim_can_be_deleted_without_the_driver() {
    let mut cluster = with_claim(&json!({}), &json!({}));
    answer(&mut cluster, Err(failure(FailureKind::Rejected)));
    assert_eq!(binding(&cluster, "data"), "Pending Provisioning ProvisioningFailed");
    delete(&mut cluster, VOLUME_CLAIMS, "data");
    assert!(cluster.names(VOLUME_CLAIMS).is_empty());
}

#[test]
fn the_selected_node_gets_the_call_and_the_volume_until_it_is_full() {
    let mut cluster = with_claim(&json!({"volumeBindingMode": "WaitForFirstConsumer"}), &json!({}));
    for (node, place) in [("n2", "b"), ("n1", "a")] {
        assert_eq!(next_task(&mut cluster), None);
        select_node(&mut cluster, node);
        assert_eq!(next_task(&mut cluster).expect("a call is due").nodes(&cluster), Ok(vec![node.into()]));
        assert_eq!(creation(&mut cluster, Err(failure(FailureKind::Exhausted))).topologies, [zone(place)]);
    }
}

#[test]
fn an_immediate_volume_may_be_wherever_the_class_allows() {
    let mut anywhere = creation(&mut with_claim(&json!({}), &json!({})), Ok(created())).topologies;
    anywhere.sort();
    assert_eq!(anywhere, [zone("a"), zone("b")]);
    let allowed = json!([{"matchLabelExpressions": [{"key": "zone", "values": ["c", "b"]}]}]);
    let mut cluster = with_claim(&json!({"allowedTopologies": allowed}), &json!({}));
    assert_eq!(creation(&mut cluster, Ok(created())).topologies, [zone("b"), zone("c")]);
}

#[test]
fn a_clone_is_made_on_the_node_of_its_source() {
    let (mut cluster, _) = provisioned();
    let source = json!({"kind": "PersistentVolumeClaim", "name": "data"});
    put_claim(&mut cluster, "copy", &json!({"storageClassName": "fast", "dataSource": source}));
    assert_eq!(next_task(&mut cluster).expect("a call is due").nodes(&cluster), Ok(vec!["n2".into()]));
    assert_eq!(creation(&mut cluster, Ok(created())).source_volume_id.as_deref(), Some("h"));
}

#[test]
fn a_deleted_source_stays_until_its_clone_is_bound() {
    let (mut cluster, _) = provisioned();
    let source = json!({"kind": "PersistentVolumeClaim", "name": "data"});
    put_claim(&mut cluster, "copy", &json!({"storageClassName": "fast", "dataSource": source}));
    creation(&mut cluster, Err(failure(FailureKind::Uncertain)));
    cluster.delete(VOLUME_CLAIMS, "default", "data", None);
    assert_eq!(creation(&mut cluster, Ok(created())).source_volume_id.as_deref(), Some("h"));
    let copy = stored_claim(&cluster, "copy");
    let woken = affected_keys(&cluster, VOLUME_CLAIMS, &copy);
    assert!(woken.contains(&ObjectKey::new(VOLUME_CLAIMS, "default", "data")));
    next_task(&mut cluster).expect("the source's volume is deleted now");
    assert_eq!(cluster.get(VOLUME_CLAIMS, "default", "data"), None);
}

#[test]
fn an_unanswered_call_is_repeated_when_its_class_returns() {
    let mut cluster = with_claim(&json!({}), &json!({}));
    creation(&mut cluster, Err(failure(FailureKind::Uncertain)));
    let class = cluster.get(STORAGE_CLASSES, "", "fast").expect("the class exists");
    cluster.delete(STORAGE_CLASSES, "", "fast", None);
    assert_eq!(next_task(&mut cluster), None);
    put_storage(&mut cluster, "StorageClass", "fast", &json!({"provisioner": "d.io"}));
    let woken = affected_keys(&cluster, STORAGE_CLASSES, &class);
    assert_eq!(woken, [ObjectKey::new(VOLUME_CLAIMS, "default", "data")]);
    cluster.delete(VOLUME_CLAIMS, "default", "data", None);
    creation(&mut cluster, Ok(created()));
}

#[test]
fn what_cannot_be_honoured_is_refused_before_the_call() {
    let secret = |name: &str, namespace: &str| json!({"csi.storage.k8s.io/secret-name": name, "csi.storage.k8s.io/secret-namespace": namespace});
    let source = |kind: &str| json!({"dataSource": {"kind": kind, "name": "old"}});
    for (parameters, claim, reason) in [
        (json!({}), source("VolumeSnapshot"), "run the driver with its sidecars"),
        (json!({}), source("PersistentVolumeClaim"), "\"old\" does not exist"),
        (json!({}), json!({"selector": {"matchLabels": {"a": "b"}}}), "remove spec.selector"),
        (json!({}), json!({"volumeAttributesClassName": "gold"}), "no VolumeAttributesClass \"gold\""),
        (json!({"csi.storage.k8s.io/fs-type": "xfs"}), json!({}), "fs-type is unknown"),
        (json!({"csi.storage.k8s.io/node-expand-secret-name": "a"}), json!({}), "must be set together"),
        (secret("lost", "default"), json!({}), "Secret default/lost does not exist"),
        (secret("data", "${pvc.name}"), json!({}), "secret-namespace gives the invalid name"),
    ] {
        let mut cluster = with_claim(&json!({"parameters": parameters}), &claim);
        let task = next_task(&mut cluster).expect("a call is due");
        let refusal = task.prepare(&cluster, "n1", FULL, cluster.now).err().expect("a refusal");
        assert!(refusal.message.contains(reason), "{}", refusal.message);
    }
}
