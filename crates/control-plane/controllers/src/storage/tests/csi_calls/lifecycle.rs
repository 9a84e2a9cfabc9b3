//! Attaching, expanding and deleting a volume that exists.

use std::assert_matches;

use xebec_model::{condition, persistent_volume_claim as pvc};

use super::*;
use crate::resources::{CSI_NODES, PODS};

fn attachment(cluster: &TestCluster) -> Value {
    cluster.list(VOLUME_ATTACHMENTS, None).pop().map(Object::into_value).unwrap_or_default()
}

fn request_size(cluster: &mut TestCluster, size: &str) {
    cluster.edit(VOLUME_CLAIMS, "default", "data", |claim| {
        claim.set(&["spec", "resources", "requests", "storage"], size)
    });
}

/// The capacity of the claim, the size that is allocated, the state of the expansion, and the conditions.
fn resize_state(cluster: &TestCluster) -> String {
    let claim = stored_claim(cluster, "data");
    let sizes = ["capacity", "allocatedResources", "allocatedResourceStatuses"];
    let conditions = pvc::status::CONDITIONS.get(&claim).filter_map(|it| condition::TYPE.find(it));
    let words = sizes.iter().map(|field| claim.text(&["status", field, "storage"])).chain(conditions);
    words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

#[test]
fn a_volume_is_detached_from_a_deleted_node_before_it_is_deleted() {
    let (mut cluster, volume) = provisioned();
    put_pod(&mut cluster, "user", "n2", &uses("data"));
    answer(&mut cluster, Err(failure(FailureKind::Exhausted)));
    let error = attachment(&cluster)["status"]["attachError"].clone();
    assert_eq!((&error["message"], &error["errorCode"]), (&json!("no luck"), &json!(8)));
    let request = answer(&mut cluster, Ok(CsiAnswer::Published([("lun".into(), "3".into())].into())));
    assert_matches!(request, CsiRequest::Publish { node_id, .. } if node_id == "id-n2");
    assert_eq!(attachment(&cluster)["status"], json!({"attached": true, "attachmentMetadata": {"lun": "3"}}));

    for (resource, name) in [(PODS, "user"), (VOLUME_CLAIMS, "data"), (CSI_NODES, "n2"), (NODES, "n2")] {
        delete(&mut cluster, resource, name);
    }
    answer(&mut cluster, Err(failure(FailureKind::Rejected)));
    assert!(csi::find_work(&cluster, &ObjectKey::new(VOLUMES, "", &volume)).is_none(), "still attached");
    let detach = CsiRequest::Unpublish { volume_id: "h".into(), node_id: "id-n2".into() };
    assert_eq!(answer(&mut cluster, Ok(CsiAnswer::Unpublished)), detach);
    answer(&mut cluster, Ok(CsiAnswer::Deleted));
    assert_eq!(phase(&cluster, &volume), "gone");
}

#[test]
fn a_driver_that_does_not_publish_is_not_called() {
    let (mut cluster, _) = provisioned();
    put_pod(&mut cluster, "user", "n2", &uses("data"));
    let task = next_task(&mut cluster).expect("the attachment waits");
    assert!(begin(&mut cluster, &task, DriverCapabilities::default()).is_none());
    assert_eq!(attachment(&cluster)["status"]["attached"], true);
    delete(&mut cluster, PODS, "user");
    assert_eq!(attachment(&cluster), Value::Null);
}

#[test]
fn the_data_goes_even_if_the_volume_is_deleted_before_its_claim() {
    let (mut cluster, volume) = provisioned();
    delete(&mut cluster, VOLUMES, &volume);
    assert_eq!(next_task(&mut cluster), None);
    delete(&mut cluster, VOLUME_CLAIMS, "data");
    answer(&mut cluster, Err(failure(FailureKind::Rejected)));
    assert_eq!(phase(&cluster, &volume), "Released");
    answer(&mut cluster, Ok(CsiAnswer::Deleted));
    assert_eq!(phase(&cluster, &volume), "gone");
}

#[test]
fn a_retained_foreign_or_rescued_volume_keeps_its_data() {
    let changes: [fn(&mut Object); 3] = [
        |volume| volume.set(&["spec", "persistentVolumeReclaimPolicy"], "Retain"),
        |volume| drop(volume.remove(&["metadata", "annotations"])),
        |volume| drop(volume.remove(&["spec", "claimRef"])),
    ];
    for change in changes {
        let (mut cluster, volume) = provisioned();
        delete(&mut cluster, VOLUME_CLAIMS, "data");
        cluster.edit(VOLUMES, "", &volume, change);
        // The phase is still `Released`.
        assert!(!matches!(
            csi::find_work(&cluster, &ObjectKey::new(VOLUMES, "", &volume)),
            Some(CsiWork::Task(_))
        ));
        delete(&mut cluster, VOLUMES, &volume);
        assert_eq!((next_task(&mut cluster), phase(&cluster, &volume)), (None, "gone".into()));
    }
}

#[test]
fn a_deletion_waits_for_the_plugin_on_the_node_of_the_volume() {
    let (mut cluster, _) = provisioned();
    delete(&mut cluster, VOLUME_CLAIMS, "data");
    let task = next_task(&mut cluster).expect("a call is due");
    assert_eq!(task.nodes(&cluster), Ok(vec!["n2".into()]));
    delete(&mut cluster, CSI_NODES, "n2");
    assert!(task.nodes(&cluster).is_err_and(|failure| failure.message.contains("that can use the volume")));
    delete(&mut cluster, NODES, "n2");
    assert_eq!(task.nodes(&cluster), Ok(vec!["n1".into()]));
}

#[test]
fn an_expansion_keeps_its_size_until_that_is_infeasible() {
    let (mut cluster, _) = provisioned();
    request_size(&mut cluster, "9Gi");
    answer(&mut cluster, Err(failure(FailureKind::Uncertain)));
    assert_eq!(resize_state(&cluster), "2Gi 9Gi ControllerResizeInProgress Resizing ControllerResizeError");
    request_size(&mut cluster, "3Gi");
    answer(&mut cluster, Err(failure(FailureKind::Infeasible)));
    assert_eq!(resize_state(&cluster), "2Gi 9Gi ControllerResizeInfeasible Resizing ControllerResizeError");
    let request =
        answer(&mut cluster, Ok(CsiAnswer::Expanded { capacity_bytes: 4 * GIB, needs_node: false }));
    assert_matches!(request, CsiRequest::Expand { required_bytes, .. } if required_bytes == 3 * GIB);
    assert_eq!((resize_state(&cluster).as_str(), next_task(&mut cluster)), ("4Gi 3Gi", None));
}

#[test]
fn the_node_finishes_an_expansion_with_or_without_a_call() {
    for expands in [true, false] {
        let (mut cluster, volume) = provisioned();
        request_size(&mut cluster, "3Gi");
        let task = next_task(&mut cluster).expect("the claim waits");
        assert_eq!(begin(&mut cluster, &task, DriverCapabilities { expands, ..FULL }).is_some(), expands);
        if expands {
            end(&mut cluster, &task, Ok(CsiAnswer::Expanded { capacity_bytes: 0, needs_node: true }));
        }
        assert_eq!(next_task(&mut cluster), None);
        assert_eq!(resize_state(&cluster), "2Gi 3Gi NodeResizePending FileSystemResizePending");
        assert_eq!(
            cluster.get(VOLUMES, "", &volume).expect("a volume").text(&["spec", "capacity", "storage"]),
            "3Gi"
        );
    }
}
