//! `xebec up` is restored from a backup, on its own host and on a new one. Its node gets in again by itself.

use std::fs;
use std::time::Duration;

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_success;
use xebec_tests::waiting::eventually;

use super::{IsolatedHost, command_in_namespace, start_cluster, xebec_command};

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

pub(crate) fn node_and_its_pods_follow_the_restore_of_retired_keys(host: &mut IsolatedHost) {
    host.back_up();
    let containers = host.pod_field("/status/containerStatuses/0/containerID");
    let data = host.dir.path().join("data");
    let node_ca = || fs::read_to_string(data.join("node/pki/ca.crt")).expect("readable");
    let old_ca = node_ca();
    for (step, trusts_old_ca) in [("--overlap=0s", true), ("--retire-old-ca", false)] {
        expect_success(xebec_command(host.dir.path()).args(["rotate-keys", step, "--data-dir"]).arg(&data));
        eventually("the node to follow", Duration::from_secs(60), || {
            ensure!(node_ca() != old_ca && node_ca().contains(&old_ca) == trusts_old_ca);
            Ok(())
        });
    }
    eventually("the new kubeconfig", Duration::from_secs(60), || host.get(&["nodes"]));
    host.wait_for_new_service("rotated", 81);
    host.child.kill().expect("the process is killed");
    host.child.wait().expect("the process exits");
    host.restore_after_losing("data/master");
    host.wait_for_new_service("restored", 82);
    assert_eq!(node_ca(), old_ca);
    assert_eq!(host.pod_field("/status/containerStatuses/0/containerID"), containers);
}

pub(crate) fn expired_node_joins_without_the_admins_kubeconfig(host: &mut IsolatedHost) {
    host.ensure_connected();
    host.wait_until_ready_at(host.address);
    host.child.kill().expect("the process is killed");
    host.child.wait().expect("the process exits");
    let mut params = rcgen::CertificateParams::default();
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let expired = params.self_signed(&rcgen::KeyPair::generate().expect("a key")).expect("signed").pem();
    let certificate = host.dir.path().join("data/node/pki/node.crt");
    fs::write(&certificate, &expired).expect("the file is written");
    let kubeconfig = fs::read(&host.kubeconfig).expect("readable");
    fs::write(&host.kubeconfig, "unusable").expect("the file is written");
    host.child = start_cluster(host.dir.path());
    eventually("a new certificate", Duration::from_secs(60), || {
        ensure!(fs::read_to_string(&certificate)? != expired);
        Ok(())
    });
    fs::write(&host.kubeconfig, kubeconfig).expect("the file is written");
    host.wait_until_ready_at(host.address);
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

    /// Proves that the proxy hears the master, for which its token and its CA must be right.
    fn wait_for_new_service(&self, name: &str, port: u16) {
        let spec_of = |name: &str| {
            let services = self.get(&["services", "-n", "kube-system"]).expect("the get succeeds");
            services.iter().find(|service| service["metadata"]["name"] == name).expect(name)["spec"].clone()
        };
        let ingress = spec_of("ingress");
        let ports = json!([{"port": port, "targetPort": ingress["ports"][0]["targetPort"]}]);
        let spec = json!({"selector": ingress["selector"], "ports": ports});
        let service =
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec});
        fs::write(self.dir.path().join("service.json"), service.to_string()).expect("the file is written");
        self.xctl(&["apply", "-n", "kube-system", "-f", "service.json"]).expect("the Service is created");
        let address = format!("{}:{port}", spec_of(name)["clusterIP"].as_str().expect("an address"));
        eventually("the new Service", Duration::from_secs(90), || {
            let mut curl = command_in_namespace("curl".as_ref());
            ensure!(curl.args(["-s", "-m", "1", "--noproxy", "*", &address]).output()?.status.success());
            Ok(())
        });
    }

    /// A field of every system pod that has it.
    fn pod_field(&self, pointer: &str) -> Vec<Value> {
        let pods = self.get(&["pods", "-n", "kube-system"]).expect("the get succeeds");
        pods.iter().filter_map(|pod| pod.pointer(pointer).cloned()).collect()
    }
}
