//! The undo of a scale that has taken the claims of a StatefulSet.

use anyhow::ensure;
use xebec_json::Value;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, run_in, try_xctl, xctl};

/// The claim `cache` gets no backups.
const NOTES: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: notes}
spec:
  persistentVolumeClaimRetentionPolicy: {whenScaled: Delete, whenDeleted: Delete}
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: xebec.local/busybox:1
        command: [/bin/busybox, sleep, "1000"]
        volumeMounts: [{name: folder, mountPath: /folder}, {name: disk, mountPath: /disk}, {name: cache, mountPath: /cache}]
  volumeClaimTemplates:
  - metadata: {name: folder}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - metadata: {name: disk}
    spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
  - metadata: {name: cache, annotations: {xebec.io/backup: "false"}}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"#;
const READ: &str = "echo $(busybox find /folder /disk /cache -name text -exec busybox cat {} +)";

fn write(demo: &Demo, text: &str) {
    run_in(demo, "notes-0", &format!("for dir in folder disk cache; do echo {text} >/$dir/text; done"));
}

/// Returns the volumes, once the node has set their folders aside.
fn scale_down(demo: &Demo) -> Vec<String> {
    xctl(demo, "scale sts/notes --replicas 0");
    eventually("the folders to be kept", TIMEOUT, || {
        let list: Value = serde_json::from_str(&try_xctl(demo, "volume list -o json")?)?;
        let folders = list["folders"].as_array().into_iter().flatten();
        let own = Vec::from_iter(
            folders.filter(|it| it["claim"].as_str().is_some_and(|it| it.ends_with("-notes-0"))),
        );
        ensure!(own.len() == 3 && own.iter().all(|folder| folder["state"] == "Kept"), "{list}");
        Ok(own.iter().filter_map(|folder| folder["volume"].as_str()).map(str::to_owned).collect())
    })
}

pub(crate) fn an_undone_scale_gets_the_kept_folders_or_the_backups_or_waits(demo: &Demo) {
    demo.apply(NOTES);
    write(demo, "first");
    scale_down(demo);
    xctl(demo, "undo sts/notes");
    assert_eq!(run_in(demo, "notes-0", READ), "first first first");

    write(demo, "second");
    let target = demo.dir().join("target");
    if !target.exists() {
        demo.enable_backups(&target);
    }
    xctl(demo, "volume backup folder-notes-0");
    xctl(demo, "volume backup disk-notes-0");
    for volume in scale_down(demo) {
        xctl(demo, &format!("volume purge {volume}"));
    }
    xctl(demo, "undo sts/notes");
    let start_empty = "annotate -n default pvc/cache-notes-0 xebec.io/earlier-claim-";
    eventually("the pod to say why it waits", TIMEOUT, || {
        let text = String::from_utf8(demo.xctl_output(&["why", "pod/notes-0"])?.stdout)?;
        ensure!(Vec::from_iter(text.split_whitespace()).join(" ").contains(start_empty), "{text}");
        Ok(())
    });
    xctl(demo, start_empty);
    assert_eq!(run_in(demo, "notes-0", READ), "second second");
    xctl(demo, "delete sts/notes --wait=false");
}
