//! A pod gets the isolation that it requests, or does not start.

use std::fs;

use xebec_json::{Value, json};
use xebec_runtime::{
    AppArmorProfile, ContainerSecurity, Mount, MountSource, Resources, Runtime, SandboxSpec, SelinuxLabels,
};

use crate::test_node::{TestNode, eventually};

const FIN_TIMEOUT: &str = "/proc/sys/net/ipv4/tcp_fin_timeout";

pub(super) async fn sysctls_affect_only_the_pod() {
    let node = TestNode::new().await;
    let before = fs::read_to_string(FIN_TIMEOUT).expect("reads");
    let sysctls = [("net.ipv4.tcp_fin_timeout", "21"), ("kernel.shm_rmid_forced", "1")];
    let sysctls = sysctls.map(|(name, value)| (name.to_owned(), value.to_owned())).to_vec();
    let spec = SandboxSpec { sysctls, ..node.sandbox("u1") };
    node.runtime.run_sandbox(spec).await.expect("runs");
    node.runtime.start_container("u1", node.container("a-0", "exec sleep 1000")).await.expect("starts");
    let read = format!("cat {FIN_TIMEOUT} /proc/sys/kernel/shm_rmid_forced");
    assert_eq!(node.exec("u1", "a-0", &read).await, (0, "21\n1\n".into()));
    assert_eq!(fs::read_to_string(FIN_TIMEOUT).expect("reads"), before, "the host's value is unchanged");
    let sysctls = vec![("net.ipv4.ping_group_range".to_owned(), "many".to_owned())];
    let spec = SandboxSpec { sysctls, ..node.sandbox("u2") };
    let error = node.runtime.run_sandbox(spec).await.expect_err("no such range").to_string();
    assert!(error.contains("setting the sysctl net.ipv4.ping_group_range to \"many\": Invalid"), "{error}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

/// A profile that denies mkdir.
fn deny_mkdir_profile() -> Value {
    let rule = json!({"names": ["mkdir", "mkdirat"], "action": "SCMP_ACT_ERRNO", "errnoRet": libc::EBUSY});
    json!({"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [rule]})
}

/// A profile so strict that a container starts only if it is loaded right before the program.
fn minimal_profile() -> Value {
    let names = ["arch_prctl", "brk", "execve", "exit_group", "mprotect", "write", "writev"];
    let rule = json!({"names": names, "action": "SCMP_ACT_ALLOW"});
    json!({"defaultAction": "SCMP_ACT_ERRNO", "syscalls": [rule]})
}

pub(super) async fn localhost_seccomp_profile_is_enforced() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let script = "busybox mkdir /new 2>&1; echo $?";
    let refused = "mkdir: can't create directory '/new': Device or resource busy\n1\n";
    for (id, no_new_privileges) in [("a-0", false), ("b-0", true)] {
        let mut spec = node.container(id, &format!("{script}; exec sleep 1000"));
        let seccomp_profile = Some(deny_mkdir_profile());
        spec.security =
            ContainerSecurity { seccomp_profile, no_new_privileges, ..ContainerSecurity::default() };
        node.runtime.start_container("u1", spec).await.expect("starts");
        let log = eventually(async || Some(node.log(id)).filter(|log| log.lines().count() == 2)).await;
        assert_eq!(log.replace("stdout F ", ""), refused, "{id}");
        assert_eq!(node.exec("u1", id, script).await, (0, refused.into()), "{id}");
    }
    let mut spec = node.container("c-0", "");
    spec.command = ["busybox", "echo", "word"].map(str::to_owned).to_vec();
    let seccomp_profile = Some(minimal_profile());
    spec.security =
        ContainerSecurity { seccomp_profile, no_new_privileges: true, ..ContainerSecurity::default() };
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "c-0").await, (0, None, false));
    assert_eq!(node.log("c-0"), "stdout F word\n");
    let mut spec = node.container("d-0", "exec sleep 1000");
    let seccomp_profile = Some(minimal_profile());
    spec.security = ContainerSecurity { seccomp_profile, ..ContainerSecurity::default() };
    let error =
        node.runtime.start_container("u1", spec).await.expect_err("it is loaded too early").to_string();
    assert!(error.contains("allowPrivilegeEscalation: false"), "{error}");
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

pub(super) async fn recursive_read_only_covers_submounts() {
    let node = TestNode::new().await;
    let volume = node.dir.join("volume");
    let spec = SandboxSpec { memory_dirs: vec![volume.join("below")], ..node.sandbox("u1") };
    node.runtime.run_sandbox(spec).await.expect("runs");
    let mut spec = node.container("a-0", "exec sleep 1000");
    let source = || MountSource::Bind(volume.clone());
    let recursive = Mount { recursive_read_only: true, ..Mount::from_source(source(), "/whole", true) };
    spec.mounts = vec![Mount::from_source(source(), "/top", true), recursive];
    node.runtime.start_container("u1", spec).await.expect("starts");
    let script = "for file in /top/a /top/below/a /whole/a /whole/below/a; do \
                  echo x 2>/dev/null >$file && echo $file; done; true";
    assert_eq!(node.exec("u1", "a-0", script).await, (0, "/top/below/a\n".into()));
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

pub(super) async fn too_low_memory_limit_is_reported() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    for bytes in [4 << 10, 64 << 10, 128 << 10] {
        let mut spec = node.container("a-0", "exec sleep 1000");
        spec.resources = Resources { memory_limit_bytes: Some(bytes), ..Resources::default() };
        let error = node.runtime.start_container("u1", spec).await.expect_err("the limit is too low");
        let expected = format!(
            "cannot start \"sh\": its memory limit of {bytes} bytes is too low to start the container"
        );
        assert_eq!((error.reason(), error.to_string()), ("StartError", expected));
    }
    let mut spec = node.container("a-0", "exec sleep 1000");
    spec.resources = Resources { memory_limit_bytes: Some(4 << 20), ..Resources::default() };
    node.runtime.start_container("u1", spec).await.expect("4 MiB are enough");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn missing_app_armor_profile_prevents_the_start() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let profile = Some(AppArmorProfile::Localhost("xebec-test-missing".into()));
    let refused = node.start_sleeper("u1", "a-0", |spec| spec.security.app_armor = profile).await;
    let error = refused.expect_err("no host has this profile").to_string();
    assert!(error.starts_with("appArmorProfile: "), "{error}");
    node.remove_pods().await;
}

pub(super) async fn selinux_level_is_kept_and_an_unknown_label_prevents_the_start() {
    let node = TestNode::new().await;
    let run = async |node: &TestNode, uid: &str, level: &str| {
        let spec = SandboxSpec { selinux_level: Some(level.into()), ..node.sandbox(uid) };
        node.runtime.run_sandbox(spec).await.expect("runs").selinux_level.expect("it has a level")
    };
    let preferred = run(&node, "u1", "").await;
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(run(&node, "u2", &preferred).await, preferred);
    node.runtime.close().await;

    let restarted = TestNode::open(&node.dir).await;
    assert_eq!(run(&restarted, "u2", "").await, preferred);
    assert_ne!(run(&restarted, "u1", "").await, preferred);
    let labels = SelinuxLabels { process: "a:b:none_t:s0".into(), file: "a:b:none_t:s0".into() };
    let started = restarted.start_sleeper("u1", "a-0", |spec| spec.security.selinux = Some(labels)).await;
    let error = started.expect_err("no policy has this label").to_string();
    assert!(error.contains("refuses the label a:b:none_t:s0"), "{error}");
    restarted.remove_pods().await;
}
