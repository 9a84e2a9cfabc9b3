//! Devices: a container has the standard ones, and no access to the host's.

use xebec_runtime::{ContainerSecurity, Runtime};

use crate::test_node::TestNode;

pub(super) async fn host_devices_require_privileges() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    for (id, privileged) in [("a-0", false), ("b-0", true)] {
        let mut spec = node.container(id, "exec sleep 1000");
        let add_capabilities = vec!["MKNOD".to_owned()];
        spec.security = ContainerSecurity { privileged, add_capabilities, ..ContainerSecurity::default() };
        node.runtime.start_container("u1", spec).await.expect("starts");
    }
    // Every host has /dev/kmsg (1:11). `/null` stands for a device file in an image.
    let script = "cd /dev; busybox mknod log c 1 11; busybox mknod disk b 7 0; busybox mknod /null c 1 3
        for file in log disk /null; do (exec 3< $file) 2>&1 && echo $file opens; done
        echo x > null && head -c 3 zero | busybox wc -c; head -c 3 urandom | busybox wc -c; (exec 3<> ptmx) && echo all";
    let usable = "3\n3\nall\n";
    let (code, text) = node.exec("u1", "a-0", script).await;
    let refused = "sh: can't open log: Operation not permitted\nsh: can't open disk: Operation not permitted\nsh: can't open /null: Permission denied\n";
    assert_eq!((code, text), (0, format!("{refused}{usable}")));
    let (code, text) = node.exec("u1", "b-0", script).await;
    assert_eq!(code, 0, "{text}");
    assert!(text.contains("log opens") && text.contains("/null opens") && text.ends_with(usable), "{text}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}
