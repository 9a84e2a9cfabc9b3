//! Backups to a folder, of a pod that never stops writing to two claims.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::thread;

use anyhow::ensure;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, create_user, run_in, try_xctl, xctl};

/// Each line goes to the folder, and then to the disk.
const LEDGER: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  selector: {matchLabels: {app: ledger}}
  template:
    metadata:
      labels: {app: ledger}
      annotations:
        pre.hook.backup.velero.io/command: '["/bin/sh", "-c", "echo pre >/folder/hook"]'
        post.hook.backup.velero.io/command: '["/bin/sh", "-c", "echo post >/folder/hook"]'
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: main
        image: xebec.local/busybox:1
        command: [/bin/sh, -c, 'echo $RANDOM | busybox tee -a /folder/starts /disk/starts; while :; do echo >>/folder/lines; echo >>/disk/lines; busybox usleep 5000; done']
        livenessProbe: {exec: {command: ["true"]}, periodSeconds: 1, timeoutSeconds: 7, failureThreshold: 1}
        volumeMounts: [{name: folder, mountPath: /folder}, {name: disk, mountPath: /disk}]
  volumeClaimTemplates:
  - metadata: {name: folder}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - metadata: {name: disk}
    spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
"#;

const READER: &str =
    "{apiVersion: v1, kind: Pod, metadata: {name: copies}, spec: {terminationGracePeriodSeconds: 0,
    volumes: [{name: folder, persistentVolumeClaim: {claimName: folder-copy}},
      {name: disk, persistentVolumeClaim: {claimName: disk-copy}}],
    containers: [{name: main, image: 'xebec.local/busybox:1', command: [/bin/busybox, sleep, '1000'],
      volumeMounts: [{name: folder, mountPath: /folder}, {name: disk, mountPath: /disk}]}]}}";

/// Returns the target.
pub(crate) fn back_up_ledger(demo: &Demo) -> PathBuf {
    demo.apply(LEDGER);
    run_in(demo, "ledger-0", "busybox test -s /disk/lines");
    let target = demo.dir().join("target");
    if !target.exists() {
        demo.enable_backups(&target);
    }
    xctl(demo, "volume backup folder-ledger-0");
    target
}

pub(crate) fn count_lines(demo: &Demo, pod: &str, volume: &str) -> u64 {
    run_in(demo, pod, &format!("busybox wc -l </{volume}/lines")).parse().expect("a number")
}

pub(crate) fn the_claims_of_a_pod_are_restored_to_one_instant(demo: &Demo) {
    let target = back_up_ledger(demo);
    let lines_before = count_lines(demo, "ledger-0", "folder");
    xctl(demo, "volume backup disk-ledger-0");
    assert_eq!(run_in(demo, "ledger-0", "busybox cat /folder/hook"), "post");

    for volume in ["folder", "disk"] {
        xctl(demo, &format!("volume restore {volume}-copy --from {volume}-ledger-0"));
    }
    demo.apply(READER);
    let [in_folder, on_disk] = ["folder", "disk"].map(|volume| count_lines(demo, "copies", volume));
    assert!(
        in_folder >= lines_before && (on_disk..=on_disk + 1).contains(&in_folder),
        "{in_folder}, {on_disk}"
    );
    assert_eq!(run_in(demo, "copies", "busybox cat /folder/hook"), "pre");
    xctl(demo, "delete pod/copies pvc/folder-copy pvc/disk-copy");

    run_in(demo, "ledger-0", "echo >/folder/later; echo >/disk/later");
    let report = xctl(demo, "volume restore folder-ledger-0");
    assert_eq!(report.matches("restored from backup").count(), 2, "{report}");
    assert!(!run_in(demo, "ledger-0", "busybox ls /folder /disk").contains("later"));
    // Had it started between the two, one would have a line more.
    run_in(demo, "ledger-0", "busybox cmp /folder/starts /disk/starts");
    let folders = xctl(demo, "volume list -o wide");
    let replaced =
        folders.lines().find(|line| line.starts_with("folder-ledger-0") && line.contains("Replaced"));
    let path =
        replaced.and_then(|line| line.split_whitespace().last()).unwrap_or_else(|| panic!("{folders}"));
    assert!(PathBuf::from(path).join("later").exists(), "{folders}");

    xctl(demo, "backups prune");
    let mut restic = Command::new("restic");
    restic.args(["--no-cache", "check", "--read-data", "--password-file"]).arg(demo.dir().join("passphrase"));
    expect_success(restic.arg("--repo").arg(target.join("volumes")));
    xctl(demo, "backups status");
}

pub(crate) fn a_canceled_restore_leaves_the_data_and_the_pod(demo: &Demo) {
    back_up_ledger(demo);
    run_in(demo, "ledger-0", "echo >/folder/after-the-backup");
    let pod_uid = || xctl(demo, "get pod/ledger-0 -o jsonpath={.metadata.uid}");
    let uid = pod_uid();
    xctl(demo, "create poddisruptionbudget ledger --selector app=ledger --min-available 1");
    thread::scope(|scope| {
        let restore = scope.spawn(|| try_xctl(demo, "volume restore folder-ledger-0"));
        eventually("the budget to hold the restore", TIMEOUT, || {
            ensure!(try_xctl(demo, "get events --field-selector reason=RestoreWaits")?.contains("ledger-0"));
            Ok(())
        });
        xctl(demo, "volume restore folder-ledger-0 --cancel");
        let error = restore.join().expect("no panic").expect_err("it was canceled");
        assert!(error.to_string().contains("keeps its data: the restore was canceled"), "{error}");
    });
    xctl(demo, "delete poddisruptionbudget ledger");
    xctl(demo, "volume backup folder-ledger-0");
    assert!(run_in(demo, "ledger-0", "busybox ls /folder").contains("after-the-backup"));
    assert_eq!(pod_uid(), uid);
}

/// Without a pause, the hook is all that makes a backup consistent.
pub(crate) fn a_failed_hook_is_reported_by_the_backup_and_by_its_restore(demo: &Demo) {
    back_up_ledger(demo);
    xctl(demo, "annotate pvc/folder-ledger-0 pvc/disk-ledger-0 xebec.io/backup-pause-seconds=0");
    xctl(demo, "volume backup folder-ledger-0");
    xctl(demo, "annotate pod/ledger-0 --overwrite pre.hook.backup.velero.io/command=false");
    let cause = "the pre hook of pod ledger-0 has failed: its command exited with 1";
    eventually("the node to know the hook", TIMEOUT, || {
        let outcome = try_xctl(demo, "volume backup folder-ledger-0");
        ensure!(outcome.as_ref().is_err_and(|error| error.to_string().contains(cause)), "{outcome:?}");
        Ok(())
    });
    xctl(demo, "volume restore doubtful --from folder-ledger-0 --node n1 --force");
    let events = xctl(demo, "get events --field-selector type=Warning,reason=Restored");
    assert!(events.contains(&format!("is not that of one instant: {cause}")), "{events}");

    xctl(demo, "delete pvc/doubtful");
    xctl(demo, "annotate pod/ledger-0 pre.hook.backup.velero.io/on-error=Continue");
    xctl(demo, "annotate pvc/folder-ledger-0 pvc/disk-ledger-0 xebec.io/backup-pause-seconds-");
    eventually("a good backup", TIMEOUT, || try_xctl(demo, "volume backup folder-ledger-0"));
}

pub(crate) fn a_vanished_target_is_reported_until_it_returns(demo: &Demo) {
    let target = back_up_ledger(demo);
    let away = target.with_extension("away");
    fs::rename(&target, &away).expect("renamed");
    let error = try_xctl(demo, "volume backup folder-ledger-0").expect_err("the target is gone");
    assert!(format!("{error:#}").contains("has no repository: mount its disk"), "{error:#}");
    eventually("each place to report it", TIMEOUT, || {
        for (command, expected) in [
            ("why pvc/folder-ledger-0", "is at risk: its last backup has failed"),
            ("cluster status", "have failed or are overdue"),
            ("backups status", "problem   claim default/disk-ledger-0: its last backup has failed"),
        ] {
            let output = demo.xctl_output(&Vec::from_iter(command.split(' ')))?;
            let text = String::from_utf8([output.stdout, output.stderr].concat())?;
            ensure!(text.contains(expected), "{command}: {text}");
        }
        let metrics = demo.kubectl().run(&["get", "--raw", "/metrics"])?;
        ensure!(
            metrics.contains("\nxebec_backup_problems ") && !metrics.contains("\nxebec_backup_problems 0")
        );
        Ok(())
    });
    assert!(!target.exists(), "nothing is written where a disk is missing");
    fs::rename(&away, &target).expect("renamed");
    eventually("the leader to try again", TIMEOUT, || try_xctl(demo, "backups status"));
}

pub(crate) fn a_tenant_sees_only_the_backups_of_the_own_namespace(demo: &Demo) {
    back_up_ledger(demo);
    let tenant = create_user(demo, "tenant", "edit");
    let own = tenant.run(&["volume", "backups", "folder-ledger-0", "-o", "name"]).expect("listed");
    tenant.run(&["volume", "backup", "folder-ledger-0"]).expect("backed up");
    for command in ["volume backups -A", "volume backups -n kube-system", "backups status", "backups disable"]
    {
        let error = tenant.expect_failure(&Vec::from_iter(command.split(' ')));
        assert!(error.contains("cannot list") || error.contains("only members of system:masters"), "{error}");
    }

    xctl(demo, "create namespace rival");
    let id = own.lines().next().expect("a backup");
    demo.apply(&format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim,
        metadata: {{name: loot, namespace: rival, annotations: {{volume.kubernetes.io/selected-node: n1}}}},
        spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}},
          dataSourceRef: {{apiGroup: xebec.io, kind: VolumeBackup, name: '{id}'}}}}}}"
    ));
    eventually("the restore to be refused", TIMEOUT, || {
        let text = String::from_utf8(demo.xctl_output(&["why", "pvc/loot", "-n", "rival"])?.stdout)?;
        ensure!(text.contains("namespace rival has no backup with the ID"), "{text}");
        Ok(())
    });
    xctl(demo, "delete namespace/rival sts/ledger --wait=false");
}
