//! A CSI driver without sidecars: the leader calls its controller service through the agent.

use std::fs::{self, File};
use std::sync::mpsc;
use std::thread;

use anyhow::ensure;
use nix::sched::{CloneFlags, setns, unshare};
use tokio::sync::oneshot;
use xebec_model::{csi_node, persistent_volume_claim};
use xebec_tests::api_reader::CLUSTER_WIDE;
use xebec_tests::csi_driver::{DRIVER, TestDriver};
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_event, wait_for_object};

const PASSWORD: &str = "opensesame";
const STORAGE: &str = r#"
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: disks.example.com, annotations: {xebec.io/controller-calls: "true"}}
spec: {}
---
apiVersion: v1
kind: Secret
metadata: {name: disk-login}
stringData: {password: opensesame}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: disks}
provisioner: disks.example.com
volumeBindingMode: WaitForFirstConsumer
allowVolumeExpansion: true
parameters:
  speed: high
  csi.storage.k8s.io/provisioner-secret-name: ${pvc.name}-login
  csi.storage.k8s.io/provisioner-secret-namespace: ${pvc.namespace}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: disk}
spec: {storageClassName: disks, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"#;
const POD: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: writer}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: xebec.local/busybox:1
    command: [/bin/busybox, sleep, "1000"]
    volumeMounts: [{name: disk, mountPath: /data}]
  volumes: [{name: disk, persistentVolumeClaim: {claimName: disk}}]
"#;

/// Serves the driver in the agent's mount namespace, until the sender is dropped.
fn start_driver(demo: &Demo) -> (TestDriver, oneshot::Sender<()>) {
    let agent = demo.pid("single").expect("the host runs");
    let data_dir = demo.dir().join("single/data/node");
    let (started, driver) = mpsc::channel();
    let (stop, stopped) = oneshot::channel();
    thread::spawn(move || {
        unshare(CloneFlags::CLONE_FS).expect("the thread gets its own root");
        let namespace = File::open(format!("/proc/{agent}/ns/mnt")).expect("the agent runs");
        setns(namespace, CloneFlags::CLONE_NEWNS).expect("the thread enters the namespace");
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("the runtime starts").block_on(async {
            let (driver, _tasks) = TestDriver::start(&data_dir);
            started.send(driver).expect("the test waits");
            let _ = stopped.await;
        });
    });
    (driver.recv().expect("the driver starts"), stop)
}

fn xctl(demo: &Demo, line: &str) -> String {
    demo.xctl(&line.split(' ').collect::<Vec<_>>()).expect("the command succeeds")
}

pub(crate) fn driver_without_sidecars_provisions_attaches_expands_and_deletes(demo: &Demo) {
    let (driver, _stop) = start_driver(demo);
    driver.state().failing = "create";
    eventually("the driver to register", TIMEOUT, || {
        let node = demo.api().get(csi_node::KIND, CLUSTER_WIDE, "n1")?;
        ensure!(node["spec"]["drivers"][0]["name"] == DRIVER, "{node:#}");
        Ok(())
    });
    demo.apply(STORAGE);
    demo.apply(POD);
    let cause = r#"with Internal: the disk is busy for {"password": "***"}"#;
    eventually("the explanation", TIMEOUT, || {
        let why = String::from_utf8(demo.xctl_output(&["why", "pvc/disk"])?.stdout)?;
        ensure!(why.split_whitespace().collect::<Vec<_>>().join(" ").contains(cause), "{why}");
        Ok(())
    });

    driver.state().failing = "";
    eventually("a write", TIMEOUT, || exec_shell(demo, "writer", "echo 1 >/data/rows"));
    assert!(driver.data.join("rows").exists());
    let created = driver.state().created.clone();
    wait_for_event(
        demo,
        "disk",
        &format!("ProvisioningSucceeded Successfully provisioned volume {}", created.name),
    );
    assert_eq!(created.secrets["password"], PASSWORD);
    assert_eq!(
        created.accessibility_requirements.expect("a topology").preferred[0].segments["example.com/rack"],
        "r7"
    );
    let published = driver.state().published.clone();
    assert_eq!(published.volume_context, [("speed".into(), "high".into())].into());
    assert_eq!(published.publish_context["attachedTo"], "host-1");

    // A new pod grows the file system at once, and a running one only at its next refresh.
    xctl(demo, "delete pod writer");
    xctl(demo, r#"patch pvc disk -p {"spec":{"resources":{"requests":{"storage":"2Gi"}}}}"#);
    wait_for_object(demo, persistent_volume_claim::KIND, "disk", |claim| {
        claim["status"]["allocatedResourceStatuses"]["storage"] == "NodeResizePending"
    });
    demo.apply(POD);
    wait_for_object(demo, persistent_volume_claim::KIND, "disk", |claim| {
        claim["status"]["capacity"]["storage"] == "2Gi"
    });

    xctl(demo, "delete pod writer");
    xctl(demo, "delete pvc disk");
    eventually("the volume and its data to go", TIMEOUT, || {
        ensure!(!driver.data.exists() && !demo.xctl(&["get", "pv", "-o", "name"])?.contains(&created.name));
        Ok(())
    });
    driver.state().calls.dedup();
    let calls = driver.state().calls.clone();
    assert!(calls.starts_with(&["create", "attach", "stage", "publish"]), "{calls:?}");
    assert!(calls.ends_with(&["unpublish", "unstage", "detach", "delete"]), "{calls:?}");
    let log = fs::read_to_string(demo.dir().join("single/log")).expect("the host has a log");
    assert!(log.contains("the disk is busy") && !log.contains(PASSWORD));
    fs::remove_file(driver.registration_socket()).expect("the socket is removed");
}
