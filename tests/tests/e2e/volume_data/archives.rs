//! `xctl volume import` and `export`. GNU tar writes and reads the archives, and rsync compares the trees.

use std::fs;

use xebec_tests::demo::Demo;

use super::{create_user, run_in, xctl};

const SAMPLE_FILES: &str = "
mkdir -p tree/sub/empty && cd tree
echo rows >sub/table && ln sub/table second-name && ln -s /etc/passwd link && mkfifo fifo
echo odd >'.wh.line
break' && truncate -s 3M sparse && head -c 2000000 /dev/urandom >random
chown -R 999:998 . && chmod 2750 sub && chmod 700 .
tar -S -czf ../tree.tgz . && tar -cf ../truncated.tar . && truncate -s 1M ../truncated.tar
";

pub(crate) fn claim(name: &str, class: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}}, spec: {{storageClassName: {class},
        accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 32Mi}}}}}}}}"
    )
}

fn reader(claim: &str) -> String {
    format!(
        "{{apiVersion: v1, kind: Pod, metadata: {{name: reader}}, spec: {{terminationGracePeriodSeconds: 0,
        volumes: [{{name: data, persistentVolumeClaim: {{claimName: {claim}}}}}],
        containers: [{{name: main, image: 'xebec.local/busybox:1', command: [/bin/busybox, sleep, '1000'],
          volumeMounts: [{{name: data, mountPath: /data}}]}}]}}}}"
    )
}

pub(crate) fn an_archive_fills_an_empty_claim_and_comes_back_the_same(demo: &Demo) {
    fs::create_dir(demo.dir().join("archives")).expect("created");
    let shell = |commands: &str| demo.run_shell(&format!("cd archives\n{commands}"));
    let refusal = |commands: &str| format!("{:#}", shell(commands).expect_err("it is refused"));
    shell(SAMPLE_FILES).expect("the files are created");
    for class in ["local-path", "local-disk"] {
        demo.apply(&claim(class, class));
        let import = format!("xctl volume import pvc/{class}");
        for (arguments, expected) in [
            ("tree.tgz", "choose its node with --node"),
            ("--node n2 truncated.tar", "the tar archive is truncated"),
        ] {
            let error = refusal(&format!("{import} {arguments}"));
            assert!(error.contains(expected), "{error}");
        }
        shell(&format!("{import} <tree.tgz")).expect("the failed import has left it empty");
        let error = refusal(&format!("{import} tree.tgz"));
        assert!(error.contains("has files already"), "{error}");

        demo.apply(&reader(class));
        assert_eq!(run_in(demo, "reader", "busybox cat /data/second-name"), "rows");
        let differences = shell(&format!(
            "mkdir {class}; xctl volume export {class} | tar -xpf - -C {class}; rsync -aHcni --delete tree/ {class}"
        ));
        assert_eq!(differences.expect("exported").trim(), "", "{class}");
        xctl(demo, "delete pod/reader");
    }
    xctl(demo, "delete pvc/local-path pvc/local-disk");
}

/// An archive has `a`, then the ballast, and then `z`. So read in place, `z` would be the longer one.
pub(crate) fn an_export_is_of_one_instant(demo: &Demo) {
    demo.apply(&claim("busy", "local-path"));
    let count = "/bin/sh, -c, 'dd if=/dev/urandom of=/data/ballast bs=1M count=8; \
        while :; do echo >>/data/a; echo >>/data/z; busybox usleep 1000; done'";
    demo.apply(&reader("busy").replace("/bin/busybox, sleep, '1000'", count));
    run_in(demo, "reader", "busybox test -s /data/z");
    demo.run_shell("mkdir busy; xctl volume export busy | tar -xf - -C busy").expect("exported");
    let [first, last] =
        ["a", "z"].map(|name| demo.dir().join("busy").join(name).metadata().expect("a file").len());
    assert!(first == last || first == last + 1, "{first} and {last} lines");
    run_in(demo, "reader", &format!("busybox test $(busybox wc -c </data/z) -gt {last}"));

    xctl(demo, "annotate pvc/busy xebec.io/backup-pause-seconds=0");
    let notes = demo.run_shell("xctl volume export busy busy.tar 2>&1").expect("exported");
    assert!(notes.contains("pod reader may write during the export"), "{notes}");
    xctl(demo, "delete pod/reader pvc/busy");
}

pub(crate) fn a_claim_is_not_exported_without_the_right_to_create_pods(demo: &Demo) {
    let viewer = create_user(demo, "viewer", "view");
    let error = viewer.expect_failure(&["volume", "export", "any"]);
    assert!(error.contains(r#"cannot create resource "pods""#), "{error}");
}
