//! The backup of a local disk fits that disk, though a new file system of its size would not take the files.

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::backups::back_up_ledger;
use super::{TIMEOUT, run_in, xctl};

const HOARD: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: hoard}
spec:
  selector: {matchLabels: {app: hoard}}
  template:
    metadata: {labels: {app: hoard}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: main
        image: xebec.local/busybox:1
        command: [/bin/busybox, sleep, '1000']
        volumeMounts: [{name: full, mountPath: /full}, {name: grown, mountPath: /grown}]
  volumeClaimTemplates:
  - metadata: {name: full}
    spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
  - metadata: {name: grown}
    spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 256Mi}}}
";

pub(crate) fn a_full_disk_and_a_grown_one_take_their_backups(demo: &Demo) {
    back_up_ledger(demo);
    demo.apply(HOARD);
    run_in(demo, "hoard-0", "busybox yes >/full/yes; busybox yes >/full/rest; busybox sync");
    // Not every host lets an agent grow a mounted file system, so it finds the work done.
    xctl(demo, "scale statefulset/hoard --replicas 0");
    xctl(demo, "wait --for=delete pod/hoard-0 --timeout=90s");
    let volume = xctl(demo, "get pvc/grown-hoard-0 -o jsonpath={.spec.volumeName}");
    let image = xctl(demo, &format!("get pv/{volume} -o jsonpath={{.spec.local.path}}"));
    let grow = format!(r#"test -z "$(losetup -j {image})" && e2fsck -fp {image} && resize2fs {image} 512M"#);
    eventually("the image to be free", TIMEOUT, || demo.run_shell(&grow));
    xctl(demo, "scale statefulset/hoard --replicas 1");
    xctl(demo, r#"patch pvc/grown-hoard-0 --patch {"spec":{"resources":{"requests":{"storage":"512Mi"}}}}"#);
    eventually("the growth", TIMEOUT, || {
        ensure!(xctl(demo, "get pvc/grown-hoard-0 -o jsonpath={.status.capacity.storage}") == "512Mi");
        Ok(())
    });
    // A new disk of this size has 32,768 inodes.
    run_in(demo, "hoard-0", "cd /grown; busybox seq 33000 | busybox xargs busybox touch");
    let describe = "busybox md5sum /full/*; busybox ls /grown | busybox wc -l";
    let expected = run_in(demo, "hoard-0", describe);
    xctl(demo, "volume backup full-hoard-0");
    run_in(demo, "hoard-0", "busybox rm /full/yes /grown/1");
    xctl(demo, "volume restore full-hoard-0");
    assert_eq!(run_in(demo, "hoard-0", describe), expected);
    xctl(demo, "delete statefulset/hoard pvc/full-hoard-0 pvc/grown-hoard-0");
}
