//! The masters are restored from objects that know nothing of what has happened to the claims since.

use std::fs;

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, run_in, try_xctl, xctl};

const WORKLOADS: [&str; 3] = ["moved", "undone", "wiped"];

fn stateful_set(name: &str, node: &str) -> String {
    format!(
        "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: {name}}}, spec: {{selector: {{matchLabels: {{app: {name}}}}},
          template: {{metadata: {{labels: {{app: {name}}}}}, spec: {{terminationGracePeriodSeconds: 0,
            containers: [{{name: main, image: 'xebec.local/busybox:1', command: [/bin/busybox, sleep, '1000'],
              volumeMounts: [{{name: data, mountPath: /data}}]}}]}}}},
          volumeClaimTemplates: [{{metadata: {{name: data, annotations: {{volume.kubernetes.io/selected-node: {node}}}}},
            spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Gi}}}}}}}}]}}}}"
    )
}

pub(crate) fn a_restored_cluster_starts_on_the_newest_copies_and_only_reads_its_target(demo: &Demo) {
    let write =
        |name: &str, word: &str| run_in(demo, &format!("{name}-0"), &format!("echo {word} >/data/word"));
    for (name, node) in WORKLOADS.into_iter().zip(["n1", "n1", "n2"]) {
        demo.apply(&stateful_set(name, node));
        write(name, "saved");
    }
    demo.enable_backups(&demo.dir().join("target"));
    for name in WORKLOADS {
        xctl(demo, &format!("volume backup data-{name}-0"));
    }
    let path = |name: &str| demo.dir().join(name).display().to_string();
    let file = format!("{} --passphrase-file {}", path("objects.backup"), path("passphrase"));
    xctl(demo, &format!("cluster backup {file}"));

    xctl(demo, "volume move data-moved-0 n2");
    xctl(demo, "delete sts/undone");
    for _ in 0..2 {
        xctl(demo, "delete pvc/data-undone-0");
        xctl(demo, "undo pvc/data-undone-0 --yes");
        xctl(demo, "wait pvc/data-undone-0 --for jsonpath={.status.phase}=Bound");
    }
    demo.apply(&stateful_set("undone", "n1"));
    for name in WORKLOADS {
        write(name, "later");
    }
    xctl(demo, "volume backup data-wiped-0");
    let volume = xctl(demo, "get pvc/data-wiped-0 -o jsonpath={.spec.volumeName}");
    let wiped_folder = xctl(demo, &format!("get pv/{volume} -o jsonpath={{.spec.local.path}}"));

    ["m1", "m2", "m3"].into_iter().for_each(|master| demo.kill_component(master));
    demo.cut_power("n2");
    fs::remove_dir_all(wiped_folder).expect("removed");
    fs::remove_dir_all(path("m1/data")).expect("removed");
    xctl(demo, &format!("cluster restore {file} --data-dir {}", path("m1/data")));
    fs::write(path("m1.toml"), include_str!("../../../../cluster-configs/three-masters/m1.toml"))
        .expect("written");
    demo.start_component("m1", "master", &demo.dir().join("m1.toml"));
    eventually("the claim that has moved to wait for its node", TIMEOUT, || {
        let text = String::from_utf8(demo.xctl_output(&["why", "pvc/data-moved-0"])?.stdout)?;
        ensure!(text.contains("node n2 may have newer data"), "{text}");
        Ok(())
    });
    for master in ["m2", "m3"] {
        fs::remove_dir_all(path(&format!("{master}/data"))).expect("removed");
    }
    demo.run_up_script();
    for name in WORKLOADS {
        assert_eq!(run_in(demo, &format!("{name}-0"), "busybox cat /data/word"), "later", "{name}");
    }

    let error = try_xctl(demo, "backups prune").expect_err("it only reads").to_string();
    assert!(error.contains("`xctl backups take-over`"), "{error}");
    xctl(demo, "backups take-over");
    xctl(demo, "volume backup data-moved-0");
}
