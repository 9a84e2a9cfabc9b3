//! ConfigMaps and Secrets in running pods: file ownership, updates and immutability.

use anyhow::ensure;
use xebec_model::pod;
use xebec_tests::demo::Demo;
use xebec_tests::objects::is_ready;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_object};

const POD: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: paint}
data: {color: red, shade: dark}
---
apiVersion: v1
kind: Secret
metadata: {name: keys}
stringData: {key: open}
---
apiVersion: v1
kind: Pod
metadata: {name: painter}
spec:
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000, runAsGroup: 3000, fsGroup: 2000, runAsNonRoot: true}
  volumes:
    - {name: paint, configMap: {name: paint}}
    - {name: keys, secret: {secretName: keys, defaultMode: 0400}}
    - {name: cache, emptyDir: {}}
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/busybox, sleep, "1000"]
      envFrom: [{prefix: PAINT_, configMapRef: {name: paint}}, {secretRef: {name: none, optional: true}}]
      securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      volumeMounts:
        - {name: cache, mountPath: /paint/cache}
        - {name: keys, mountPath: /paint/shade, subPath: key}
        - {name: paint, mountPath: /paint}
        - {name: keys, mountPath: /keys}
        - {name: cache, mountPath: /cache}
"#;

pub(crate) fn volumes_belong_to_the_fs_group_and_follow_the_api(demo: &Demo) {
    demo.apply(POD);
    wait_for_object(demo, pod::KIND, "painter", is_ready);
    let shell = |command: &str| exec_shell(demo, "painter", command);
    assert_eq!(shell("id -u; id -g; id -G").expect("the command succeeds"), "1000\n3000\n3000 2000\n");
    assert_eq!(
        shell("cat /keys/key; echo $PAINT_color").expect("the fsGroup can read the Secret"),
        "openred\n"
    );
    assert_eq!(
        shell("touch /cache/mine; stat -c %g /cache/mine").expect("the fsGroup can write to the volume"),
        "2000\n"
    );
    shell("touch /here").expect_err("the root is read-only");
    demo.apply(&POD.replace("red", "blue"));
    eventually("the new color", TIMEOUT, || {
        let color = shell("cat /paint/color")?;
        ensure!(color == "blue", "{color}");
        Ok(())
    });
    assert_eq!(
        shell("cat /paint/shade; ls /paint/cache").expect("mounts in a volume outlast its update"),
        "openmine\n"
    );
    assert_eq!(
        shell("echo $PAINT_color").expect("the command succeeds"),
        "red\n",
        "the environment is not updated"
    );
    demo.xctl(&["delete", "pod", "painter"]).expect("the delete succeeds");
}

pub(crate) fn immutable_config_map_cannot_be_changed(demo: &Demo) {
    let fixed = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: fixed}\nimmutable: true\ndata: {a: one}\n";
    demo.apply(fixed);
    let stderr =
        demo.try_apply(&fixed.replace("one", "two")).expect_err("the change is rejected").to_string();
    assert!(stderr.contains("data: Forbidden: field is immutable when `immutable` is set"), "{stderr}");
}
