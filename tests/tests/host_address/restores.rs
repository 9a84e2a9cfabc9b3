//! `xebec up` is restored from a backup, on its own host and on a new one.

use std::fs;
use std::time::Duration;

use anyhow::ensure;
use serde_json::Value;
use xebec_tests::waiting::eventually;

use crate::{IsolatedHost, start_cluster};

pub(crate) fn restore_keeps_running_pods(host: &mut IsolatedHost) {
    host.back_up();
    let containers = host.pod_field("/status/containerStatuses/0/containerID");
    host.child.kill().expect("the process is killed");
    host.child.wait().expect("the process exits");
    host.restore_after_losing("data/master");
    // The statuses come from the backup. A new pod proves that the node follows the restored cluster.
    let count = containers.len();
    host.xctl(&["delete", "pods", "-n", "kube-system", "-l", "k8s-app=kube-proxy"])
        .expect("the node removes the pod");
    eventually("one new container", Duration::from_secs(60), || {
        let now = host.pod_field("/status/containerStatuses/0/containerID");
        let kept = now.iter().filter(|id| containers.contains(id)).count();
        ensure!((now.len(), kept) == (count, count - 1), "{containers:?} became {now:?}");
        Ok(())
    });
}

pub(crate) fn restore_on_a_new_host_starts_the_pods_again(host: &mut IsolatedHost) {
    host.back_up();
    let uids = host.pod_field("/metadata/uid");
    host.kill_all();
    host.change_address("10.97.0.12");
    host.restore_after_losing("data");
    host.wait_until_ready_at("10.97.0.12");
    assert_eq!(host.pod_field("/metadata/uid"), uids);
}

impl IsolatedHost {
    /// Takes a backup once the cluster is ready.
    fn back_up(&mut self) {
        self.ensure_connected();
        self.wait_until_ready_at(self.address);
        fs::write(self.dir.path().join("passphrase"), "three masts").expect("the file is written");
        self.xctl(&["cluster", "backup", "backup", "--passphrase-file", "passphrase"]).expect("a backup");
    }

    /// Removes a folder of the stopped cluster, restores the backup, and starts the cluster.
    fn restore_after_losing(&mut self, folder: &str) {
        fs::remove_dir_all(self.dir.path().join(folder)).expect("the folder is removed");
        self.xctl(&[
            "cluster",
            "restore",
            "backup",
            "--data-dir",
            "data/master",
            "--passphrase-file",
            "passphrase",
        ])
        .expect("the backup is restored");
        self.child = start_cluster(self.dir.path());
        eventually("the master", Duration::from_secs(60), || self.get(&["nodes"]));
    }

    /// A field of every system pod that has it.
    fn pod_field(&self, pointer: &str) -> Vec<Value> {
        let pods = self.get(&["pods", "-n", "kube-system"]).expect("the get succeeds");
        pods.iter().filter_map(|pod| pod.pointer(pointer).cloned()).collect()
    }
}
