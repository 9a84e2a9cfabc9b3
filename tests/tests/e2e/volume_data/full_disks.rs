//! The backup of a local disk that is full fits that disk, though a restore needs a little room of its own.

use xebec_tests::demo::Demo;

use super::backups::back_up_ledger;
use super::{run_in, xctl};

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
        volumeMounts: [{name: full, mountPath: /full}]
  volumeClaimTemplates:
  - metadata: {name: full}
    spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
";

pub(crate) fn a_full_disk_takes_its_backup(demo: &Demo) {
    back_up_ledger(demo);
    demo.apply(HOARD);
    run_in(demo, "hoard-0", "busybox yes >/full/yes; busybox yes >/full/rest; busybox sync");
    let expected = run_in(demo, "hoard-0", "busybox md5sum /full/*");
    xctl(demo, "volume backup full-hoard-0");
    run_in(demo, "hoard-0", "busybox rm /full/yes");
    xctl(demo, "volume restore full-hoard-0");
    assert_eq!(run_in(demo, "hoard-0", "busybox md5sum /full/*"), expected);
    xctl(demo, "delete statefulset/hoard pvc/full-hoard-0");
}
