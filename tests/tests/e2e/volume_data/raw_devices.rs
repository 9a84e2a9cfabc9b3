//! A claim with `volumeMode: Block` is moved, backed up, and restored after the loss of its node.

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::backups::back_up_ledger;
use super::{TIMEOUT, run_in, try_xctl, xctl};

const RAW_WRITER: &str = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: raw}
spec:
  selector: {matchLabels: {app: raw}}
  template:
    metadata: {labels: {app: raw}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: xebec.local/busybox:1
        command: [/bin/busybox, sleep, '1000']
        volumeDevices: [{name: data, devicePath: /dev/data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      storageClassName: local-disk
      volumeMode: Block
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: 32Mi}}
";

pub(crate) fn a_raw_device_moves_and_is_restored_away_from_its_lost_node(demo: &Demo) {
    let read = || run_in(demo, "raw-0", "busybox head -n 1 /dev/data");
    let write = |word: &str| run_in(demo, "raw-0", &format!("echo {word} >/dev/data"));
    back_up_ledger(demo);
    demo.apply(RAW_WRITER);
    write("moved");
    let first_node = xctl(demo, "get pod/raw-0 -o jsonpath={.spec.nodeName}");
    let second_node = if first_node == "n1" { "n2" } else { "n1" };
    xctl(demo, &format!("volume move data-raw-0 {second_node}"));
    assert_eq!(read(), "moved");

    write("saved");
    xctl(demo, "volume backup data-raw-0");
    write("later");
    let restore = format!("volume restore data-raw-0 --node {first_node}");
    let error = try_xctl(demo, &restore).expect_err("its node is ready").to_string();
    assert!(error.contains("restore it there, and then move it"), "{error}");
    demo.cut_power(second_node);
    eventually("the restore", TIMEOUT, || try_xctl(demo, &restore));
    xctl(demo, "delete pod/raw-0 --force");
    assert_eq!(read(), "saved");

    demo.run_up_script();
    eventually("the old node to report its folder", TIMEOUT, || {
        let folders = try_xctl(demo, "volume list")?;
        ensure!(
            folders.lines().any(|it| it.starts_with("data-raw-0") && it.contains("Orphaned")),
            "{folders}"
        );
        Ok(())
    });
    assert_eq!(read(), "saved");
    xctl(demo, "delete sts/raw pod/raw-0 --ignore-not-found");
}
