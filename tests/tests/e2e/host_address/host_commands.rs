//! What `xebec check` and `xebec up` refuse on a host, and what `xebec down` removes from it.

use xebec_tests::child_process::expect_failure;
use xebec_tests::programs;

use super::{IsolatedHost, command_in_namespace, marked_pids, xebec_command};

pub(crate) fn check_starts_a_container_beside_the_node(host: &mut IsolatedHost) {
    let data_dir = host.dir.path().join("data");
    let check = |wrapper: &[&str]| {
        let mut command = command_in_namespace("env".as_ref());
        command.args(wrapper).arg(programs::xebec()).args(["check", "--data-dir"]).arg(&data_dir);
        String::from_utf8_lossy(&command.output().expect("starts").stdout).into_owned()
    };
    let report = check(&[]);
    assert!(report.contains("ok      a container") && !report.contains("FAILED"), "{report}");
    let unprivileged = check(&["unshare", "--map-root-user", "--mount", "--net"]);
    assert!(unprivileged.contains("FAILED  a container: "), "{unprivileged}");
    let mut entries = std::fs::read_dir(data_dir.join("node")).expect("a folder").flatten();
    assert!(entries.all(|entry| !entry.file_name().to_string_lossy().starts_with(".tmp")));
    host.wait_until_ready_at(host.address);
}

pub(crate) fn overlapping_network_is_refused_before_any_data_exists(host: &mut IsolatedHost) {
    host.ensure_connected();
    let data_dir = host.dir.path().join("overlap");
    for (flag, key) in [("--pod-cidr", "pod_cidr"), ("--service-cidr", "service_cidr")] {
        let mut command = xebec_command(host.dir.path());
        let error = expect_failure(command.args(["up", flag, "10.97.0.0/16", "--data-dir"]).arg(&data_dir));
        assert!(error.contains(&format!("{key} = \"10.97.0.0/16\" overlaps")), "{error}");
        assert!(error.contains("a free network, such as"), "{error}");
    }
    assert!(!data_dir.exists());
}

pub(crate) fn down_leaves_only_the_data(host: &mut IsolatedHost) {
    host.ensure_connected();
    host.wait_until_ready_at(host.address);
    assert_ne!(cluster_network(), "");
    host.child.kill().expect("the process is killed");
    host.child.wait().expect("the process exits");

    let mut down = command_in_namespace(&programs::xebec());
    let output =
        down.args(["down", "--data-dir"]).arg(host.dir.path().join("data")).output().expect("starts");
    assert!(output.status.success(), "{output:?}");
    assert_eq!((cluster_network().as_str(), marked_pids()), ("", Vec::new()));

    host.child = super::start_cluster(host.dir.path());
    host.wait_for_api_service();
}

/// The cluster's links, routes and rules on the host.
fn cluster_network() -> String {
    let script = "{ ip link; ip rule; ip route show table all; nft list ruleset; } | grep -E 'xebec|xbc|fwmark|10.4[23]\\.|255.120'";
    let output = command_in_namespace("sh".as_ref()).args(["-c", script]).output().expect("sh starts");
    String::from_utf8_lossy(&output.stdout).into_owned()
}
