//! `xctl volume move` and `xctl drain --move-volumes`, under a pod that writes until its last moment.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use anyhow::ensure;
use xebec_json::Value;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::backups::back_up_ledger;
use super::{TIMEOUT, run_in, try_xctl, xctl};

/// It notes its start and its end in a folder and on a local disk.
const WRITER: &str = r#"
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: writer}
spec:
  selector: {matchLabels: {app: writer}}
  template:
    metadata: {labels: {app: writer}}
    spec:
      containers:
      - name: main
        image: xebec.local/busybox:1
        command:
        - /bin/sh
        - -c
        - |
          note() { echo $1 >>/folder/$2; echo $1 >>/disk/$2; }
          trap 'note stopped runs; exit' TERM
          note started runs
          while :; do note $((++count)) counts; busybox sleep 0.05; done
        volumeMounts: [{name: folder, mountPath: /folder}, {name: disk, mountPath: /disk}]
  volumeClaimTemplates:
  - metadata: {name: folder}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
  - metadata: {name: disk}
    spec: {storageClassName: local-disk, accessModes: [ReadWriteOnce], resources: {requests: {storage: 32Mi}}}
"#;

/// It keeps a move in its last phase.
const BUDGET: &str = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: writer},
    spec: {maxUnavailable: 0, selector: {matchLabels: {app: writer}}}}";
const CLAIMS: [&str; 2] = ["folder-writer-0", "disk-writer-0"];

struct WriterPlace {
    node: String,
    other_node: &'static str,
    runs: usize,
}

/// Waits until the writer runs, and checks that both claims have the end of each of its earlier runs.
fn find_writer(demo: &Demo) -> WriterPlace {
    demo.apply(WRITER);
    let read =
        "busybox tail -n 1 /disk/runs | busybox grep -q started && busybox cat /folder/runs /disk/runs";
    let notes = run_in(demo, "writer-0", read);
    let runs = notes.matches("started").count() / CLAIMS.len();
    let of_one_claim = "started\nstopped\n".repeat(runs - 1) + "started";
    assert_eq!(notes, format!("{of_one_claim}\n{of_one_claim}"));
    let node = xctl(demo, "get pod writer-0 -o jsonpath={.spec.nodeName}");
    WriterPlace { other_node: if node == "n1" { "n2" } else { "n1" }, node, runs }
}

/// Checks that the writer has stopped once, and that its old node keeps what it had.
fn assert_moved(demo: &Demo, before: &WriterPlace) {
    let after = find_writer(demo);
    assert_eq!(after.node, before.other_node);
    assert_eq!(after.runs, before.runs + 1);
    eventually("one valid and one kept folder of each claim", TIMEOUT, || {
        let list: Value = serde_json::from_str(&try_xctl(demo, "volume list -o json")?)?;
        let has = |claim: &str, state: &str, node: &str| {
            let mut folders = list["folders"].as_array().into_iter().flatten();
            folders.any(|it| it["claim"] == claim && it["state"] == state && it["node"] == node)
        };
        for claim in CLAIMS {
            ensure!(has(claim, "Bound", &after.node) && has(claim, "Kept", &before.node), "{list:#}");
            ensure!(!has(claim, "Orphaned", &before.node), "{list:#}");
        }
        Ok(())
    });
}

fn volume_names(demo: &Demo) -> [String; 2] {
    CLAIMS.map(|claim| xctl(demo, &format!("get pvc {claim} -o jsonpath={{.spec.volumeName}}")))
}

/// Asks for a move as kubectl would, and returns while the budget holds it.
fn begin_held_move(demo: &Demo, target: &str) {
    demo.apply(BUDGET);
    let volumes = volume_names(demo).join(" ");
    xctl(demo, &format!("annotate pv {volumes} xebec.io/move-to={target}"));
    eventually("the last phase", TIMEOUT, || {
        let annotations =
            try_xctl(demo, &format!("get pv {volumes} -o jsonpath={{.items[*].metadata.annotations}}"))?;
        ensure!(annotations.matches("Stopping").count() == CLAIMS.len(), "{annotations}");
        Ok(())
    });
}

fn wait_until_no_copy_arrives(demo: &Demo, node: &str) {
    let unfinished = demo.dir().join(node).join("data/local-path/.arriving");
    eventually("the unfinished copies to go", TIMEOUT, || {
        ensure!(unfinished.read_dir()?.next().is_none());
        Ok(())
    });
}

pub(crate) fn claims_of_a_pod_move_together_and_back_with_its_last_write(demo: &Demo) {
    for claim in CLAIMS {
        let before = find_writer(demo);
        let report = xctl(demo, &format!("volume move {claim} {}", before.other_node));
        assert_eq!(report.matches(&format!("moved to node {}", before.other_node)).count(), 2, "{report}");
        assert_moved(demo, &before);
    }
}

pub(crate) fn a_canceled_move_leaves_the_data_where_it_was(demo: &Demo) {
    let before = find_writer(demo);
    begin_held_move(demo, before.other_node);
    xctl(demo, "volume move folder-writer-0 --cancel");
    wait_until_no_copy_arrives(demo, before.other_node);
    begin_held_move(demo, before.other_node);
    let report = xctl(demo, &format!("volume move folder-writer-0 {}", before.node));
    assert_eq!(report.matches(&format!("stays on node {}", before.node)).count(), 2, "{report}");
    xctl(demo, "delete pdb/writer pod/writer-0");
    let after = find_writer(demo);
    assert_eq!(after.node, before.node);
    assert_eq!(after.runs, before.runs + 1);
    wait_until_no_copy_arrives(demo, before.other_node);
}

pub(crate) fn a_move_that_a_budget_holds_is_explained_and_backed_up(demo: &Demo) {
    back_up_ledger(demo);
    demo.apply(WRITER);
    run_in(demo, "writer-0", "busybox test -s /disk/runs");
    let node = xctl(demo, "get pod writer-0 -o jsonpath={.spec.nodeName}");
    let target = if node == "n1" { "n2" } else { "n1" };
    begin_held_move(demo, target);
    let text = String::from_utf8(demo.xctl_output(&["why", "pvc/folder-writer-0"]).expect("it runs").stdout);
    assert!(text.as_ref().is_ok_and(|text| text.contains("disruption budget")), "{text:?}");
    xctl(demo, "volume backup folder-writer-0");
    xctl(demo, "delete pdb/writer");
    xctl(demo, &format!("volume move folder-writer-0 {target}"));
    xctl(demo, "delete sts/writer pod/writer-0 --ignore-not-found");
}

pub(crate) fn a_move_ends_with_one_copy_whichever_process_is_killed(demo: &Demo) {
    for victim in ["source", "target", "leader"] {
        let before = find_writer(demo);
        begin_held_move(demo, before.other_node);
        let arriving = demo.dir().join(before.other_node).join("data/local-path/.arriving");
        let copies =
            volume_names(demo).map(|it| fs::File::open(arriving.join(it).join("copy")).expect("a copy"));
        let host = match victim {
            "source" => before.node.clone(),
            "target" => before.other_node.to_owned(),
            _ => demo.leader().expect("a master leads"),
        };
        demo.kill_component(&host);
        demo.run_up_script();
        eventually("the budget to go", TIMEOUT, || try_xctl(demo, "delete pdb/writer --ignore-not-found"));
        let volumes = volume_names(demo).join(" ");
        eventually("the moves to end", TIMEOUT, || {
            let stored =
                try_xctl(demo, &format!("get pv {volumes} -o jsonpath={{.items[*].metadata.annotations}}"))?;
            ensure!(!stored.contains("xebec.io/move-"), "{victim}: {stored}");
            Ok(())
        });
        assert_moved(demo, &before);
        for copy in copies {
            assert!(copy.metadata().expect("a folder").nlink() > 0, "{victim}: the move has begun anew");
        }
    }
}

/// The target is left with such a copy if a process is killed just before the commit.
pub(crate) fn a_move_replaces_the_copy_of_an_earlier_attempt_but_no_orphan(demo: &Demo) {
    let before = find_writer(demo);
    let [volume, _] = volume_names(demo);
    let root = |node: &str| demo.dir().join(node).join("data/local-path");
    let leftover = root(before.other_node).join(&volume);
    fs::create_dir(&leftover).expect("created");
    fs::write(leftover.join("runs"), "outdated").expect("written");
    // The other claim would wait for this one for a minute.
    xctl(demo, &format!("annotate pv/{volume} xebec.io/move-to={}", before.other_node));
    eventually("the move to fail", TIMEOUT, || {
        let events = try_xctl(demo, "get events -A --field-selector reason=VolumeMoveFailed")?;
        ensure!(events.contains("has an orphaned folder"), "{events}");
        Ok(())
    });
    assert_eq!(find_writer(demo).runs, before.runs);

    let record = fs::read(root(&before.node).join(".owners").join(&volume)).expect("read");
    let mut record: Value = serde_json::from_slice(&record).expect("JSON");
    record["is_arriving"] = true.into();
    fs::write(root(before.other_node).join(".owners").join(&volume), record.to_string()).expect("written");
    xctl(demo, &format!("volume move folder-writer-0 {}", before.other_node));
    assert_moved(demo, &before);
}

pub(crate) fn a_drain_takes_the_volumes_along_and_an_undo_finds_them(demo: &Demo) {
    let before = find_writer(demo);
    let drain = format!("drain {} --move-volumes --pod-selector app=writer", before.node);
    xctl(demo, &format!("cordon {}", before.other_node));
    let error = try_xctl(demo, &drain).expect_err("no node is left");
    assert!(format!("{error:#}").contains("it is cordoned"), "{error:#}");
    xctl(demo, &format!("uncordon {}", before.other_node));
    xctl(demo, &drain);
    xctl(demo, &format!("uncordon {}", before.node));
    assert_moved(demo, &before);

    // Both nodes keep a folder of each claim now.
    xctl(demo, "delete sts/writer");
    for claim in CLAIMS {
        xctl(demo, &format!("delete pvc/{claim}"));
        let plan = xctl(demo, &format!("undo pvc/{claim} --yes"));
        assert!(plan.contains(&format!("node {} has kept it", before.other_node)), "{plan}");
    }
    assert_eq!(find_writer(demo).runs, before.runs + 2);
    xctl(demo, "delete sts/writer pod/writer-0 --ignore-not-found");
}
