//! The class `local-disk` on real loop devices, and the paths under which Velero reads volumes.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_explanation, wait_for_object, xctl};

const MEBIBYTE: u64 = 1 << 20;

/// A claim, and a pod of the same name that has it at `/data`.
pub(super) fn claim_and_pod(name: &str, class: &str, size: &str, mode: &str) -> String {
    let usage = match mode {
        "Block" => "volumeDevices: [{name: data, devicePath: /data}]",
        _ => "volumeMounts: [{name: data, mountPath: /data}, {name: scratch, mountPath: /scratch}]",
    };
    format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}}, spec: {{storageClassName: {class},
  volumeMode: {mode}, accessModes: [ReadWriteOnce], resources: {{requests: {{storage: {size}}}}}}}}}
---
apiVersion: v1
kind: Pod
metadata: {{name: {name}}}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{{name: data, persistentVolumeClaim: {{claimName: {name}}}}}, {{name: scratch, emptyDir: {{}}}}]
  containers: [{{name: main, image: 'xebec.local/busybox:1', command: [/bin/busybox, sleep, '1000'], {usage}}}]
"
    )
}

/// Runs a command as soon as the pod does.
pub(super) fn run_in(demo: &Demo, pod: &str, command: &str) -> String {
    eventually(command, TIMEOUT, || exec_shell(demo, pod, command)).trim().to_owned()
}

fn volume_name(demo: &Demo, claim: &str) -> String {
    xctl(demo, &format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}")).trim().to_owned()
}

fn image_path(demo: &Demo, claim: &str) -> PathBuf {
    xctl(demo, &format!("get pv {} -o jsonpath={{.spec.local.path}}", volume_name(demo, claim))).trim().into()
}

fn wait_until_detached(image: &Path) {
    eventually("the loop device to go", TIMEOUT, || {
        let devices = Command::new("losetup").arg("--associated").arg(image).output()?.stdout;
        ensure!(devices.is_empty(), "{}", String::from_utf8_lossy(&devices));
        Ok(())
    });
}

pub(crate) fn disk_ends_at_its_size_and_is_formatted_only_once(demo: &Demo) {
    let manifest = claim_and_pod("ledger", "local-disk", "32Mi", "Filesystem");
    demo.apply(&manifest);
    assert_eq!(run_in(demo, "ledger", "busybox ls -A /data"), "");
    run_in(demo, "ledger", "echo kept >/data/rows; busybox sync /data/rows /data");
    let overflow = run_in(demo, "ledger", "busybox dd if=/dev/zero of=/data/big bs=1M count=40 2>&1; true");
    assert!(overflow.contains("No space left on device"), "{overflow}");
    let image = image_path(demo, "ledger");
    let found = fs::metadata(&image).expect("the image exists");
    assert_eq!(found.len(), 32 * MEBIBYTE);
    assert!(found.blocks() * 512 >= found.len(), "its space is reserved");

    demo.cut_power("single");
    demo.run_up_script();
    assert_eq!(run_in(demo, "ledger", "busybox cat /data/rows"), "kept");

    // A restored backup may be from before the formatting.
    let allow_format =
        format!("annotate --overwrite pv/{} xebec.io/formatted=false", volume_name(demo, "ledger"));
    xctl(demo, "delete pod/ledger");
    wait_until_detached(&image);
    xctl(demo, &allow_format);
    demo.apply(&manifest);
    assert_eq!(run_in(demo, "ledger", "busybox cat /data/rows"), "kept");

    xctl(demo, "delete pod/ledger pvc/ledger");
    assert!(xctl(demo, "undo pvc/ledger --yes").contains("its data comes back"));
    demo.apply(&manifest);
    assert_eq!(run_in(demo, "ledger", "busybox cat /data/rows"), "kept");

    let image = image_path(demo, "ledger");
    xctl(demo, "delete pod/ledger");
    wait_until_detached(&image);
    fs::write(&image, vec![0; 1 << 20]).expect("the image is wiped");
    demo.apply(&manifest);
    wait_for_explanation(demo, "pod/ledger", "needs a repair");
    xctl(demo, "delete pod/ledger");
    fs::remove_file(&image).expect("the image is lost");
    demo.apply(&manifest);
    wait_for_explanation(demo, "pod/ledger", "disk.img on node n1 is gone");
    xctl(demo, "delete pod/ledger pvc/ledger");
}

/// A mounted ext4 grows only with `CAP_SYS_RESOURCE`, so the host test covers that.
pub(crate) fn raw_device_grows_under_its_pod_within_the_room_of_the_node(demo: &Demo) {
    demo.apply(&claim_and_pod("raw", "local-disk", "16Mi", "Block"));
    run_in(demo, "raw", "echo first >/data");
    // Otherwise its number would go to the next disk.
    run_in(demo, "raw", "busybox losetup -d /data; busybox head -n 1 /data | busybox grep first");
    let request = |size: &str| {
        xctl(
            demo,
            &format!(r#"patch pvc raw -p {{"spec":{{"resources":{{"requests":{{"storage":"{size}"}}}}}}}}"#),
        )
    };
    request("1Ei");
    wait_for_object(demo, CLAIMS, "raw", |claim| {
        claim["status"]["conditions"][0]["message"].as_str().is_some_and(|text| text.contains("has no room"))
    });
    request("48Mi");
    wait_for_object(demo, CLAIMS, "raw", |claim| claim["status"]["capacity"]["storage"] == "48Mi");
    assert_eq!(run_in(demo, "raw", "busybox blockdev --getsize64 /data"), (48 * MEBIBYTE).to_string());
    assert_eq!(run_in(demo, "raw", "busybox head -n 1 /data"), "first");
    let image = image_path(demo, "raw");
    xctl(demo, "delete pod/raw");
    wait_until_detached(&image);

    demo.apply(&claim_and_pod("huge", "local-disk", "1Ei", "Block"));
    wait_for_explanation(demo, "pod/huge", "too little capacity left for its claim huge");
    xctl(demo, "delete pod/huge pvc/huge pvc/raw");
}

const NODE_AGENT: &str = "
apiVersion: v1
kind: Pod
metadata: {name: node-agent}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: pods, hostPath: {path: /var/lib/kubelet/pods}}]
  containers:
  - name: main
    image: xebec.local/busybox:1
    command: [/bin/busybox, sleep, '1000']
    volumeMounts: [{name: pods, mountPath: /host_pods, mountPropagation: HostToContainer}]
";

/// The patterns are those of Velero's node agent.
pub(crate) fn volumes_of_earlier_and_later_pods_are_where_the_kubelet_has_them(demo: &Demo) {
    let start = |name: &str, class: &str| {
        demo.apply(&claim_and_pod(name, class, "16Mi", "Filesystem"));
        run_in(demo, name, &format!("echo {name} >/data/file; echo scratch >/scratch/file"));
    };
    start("earlier", "local-path");
    demo.apply(NODE_AGENT);
    run_in(demo, "node-agent", "true");
    start("later", "local-disk");

    let running =
        xctl(demo, "get pods -A --field-selector=status.phase=Running -o jsonpath={.items[*].metadata.uid}");
    run_in(
        demo,
        "node-agent",
        &format!("for uid in {}; do cd /host_pods/$uid || exit 1; done", running.trim()),
    );
    for name in ["earlier", "later"] {
        let uid = xctl(demo, &format!("get pod {name} -o jsonpath={{.metadata.uid}}"));
        let folder = format!("/host_pods/{}", uid.trim());
        let volume = volume_name(demo, name);
        let kinds = format!("{folder}/volumes/kubernetes.io~");
        let read = format!("busybox cat {kinds}local-volume/{volume}/file {kinds}empty-dir/scratch/file");
        assert_eq!(run_in(demo, "node-agent", &read), format!("{name}\nscratch"));
        let data = image_path(demo, name);
        xctl(demo, &format!("delete pod/{name}"));
        run_in(demo, "node-agent", &format!("[ ! -e {folder} ]"));
        wait_until_detached(&data);
    }
    assert!(image_path(demo, "earlier").join("file").exists());
    xctl(demo, "delete pod/node-agent pvc/earlier pvc/later");
}
