//! The proxy under test: a real master, a Service with its endpoint, and `xebec proxy` on the node.

use anyhow::{Result, ensure};
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_network_policy::{NetworkPolicy, NodeRules, PodIdentity, PolicyCompiler};

use super::topology::PORTS;
use crate::BenchOptions;
use crate::hosts;
use crate::masters::{MasterGroup, client_address};
use crate::objects::create;
use crate::process::ChildProcess;
use crate::service_account::PodCredentials;
use crate::wait::eventually;

/// The running cluster. Dropping this kills its processes.
pub(crate) struct ProxyCluster {
    pub(crate) proxy: ChildProcess,
    _credentials: PodCredentials,
    _masters: MasterGroup,
}

/// The Service's ClusterIP with this port.
pub(crate) fn service_address(port: u16) -> String {
    format!("10.43.0.50:{port}")
}

impl ProxyCluster {
    /// Starts the master and the proxy, and waits until the node has rules for the Service.
    pub(crate) async fn start(options: &BenchOptions) -> Result<Self> {
        let masters = MasterGroup::boot(&options.xebec, 1).await?;
        let client = masters.client(0)?;
        for object in [service(), slice()] {
            create(&client, &object).await?;
        }
        let credentials = PodCredentials::for_account(&client, "kube-proxy").await?;
        let mut command = hosts::command("node", "unshare");
        credentials.mount_in(&mut command).arg(&options.xebec).arg("proxy");
        command
            .env("XEBEC_SERVERS", client_address(0))
            .env("NODE_NAME", "node")
            .env("XEBEC_POD_CIDR", "10.60.0.0/15");
        let proxy = ChildProcess::start(&mut command, &masters.path(0, "proxy-log"))?;
        eventually("the Service's rules", || {
            let ruleset = hosts::command("node", "nft").args(["list", "ruleset"]).output()?;
            let text = String::from_utf8_lossy(&ruleset.stdout).into_owned();
            ensure!(text.contains("10.43.0.50"), "the ClusterIP is not in the ruleset:\n{text}");
            Ok(())
        })?;
        hosts::run_on("node", || xebec_agent::install_policy_table(&policy_rules()))??;
        Ok(Self { proxy, _credentials: credentials, _masters: masters })
    }
}

/// Isolates both pods in both directions, and allows every path.
fn policy_rules() -> NodeRules {
    let peers = json!([{"podSelector": {}}, {"ipBlock": {"cidr": "10.60.0.1/32"}}]);
    let spec = json!({"ingress": [{"from": peers}], "egress": [{"to": peers}]});
    let policy =
        Object::from_typed(&json!({"metadata": {"namespace": "default", "name": "bench"}, "spec": spec}));
    let mut compiler = PolicyCompiler::default();
    compiler.set_policy(NetworkPolicy::from_object(&policy).into());
    compiler.set_local_pods(
        [("client", 60), ("server", 61)]
            .map(|(name, network)| {
                ([10, network, 0, 2].into(), PodIdentity::from_name("default", name).into())
            })
            .into(),
    );
    compiler.compile()
}

/// All ports of the server with TCP and UDP, for both the Service and its slice.
fn ports() -> Value {
    let both = PORTS.iter().flat_map(|port| [("TCP", *port), ("UDP", *port)]);
    let entry = |(protocol, port): (&str, u16)| {
        let name = format!("{}-{port}", protocol.to_lowercase());
        json!({"name": name, "protocol": protocol, "port": port})
    };
    both.map(entry).collect()
}

fn service() -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "bench"},
        "spec": {"clusterIP": "10.43.0.50", "ports": ports()}})
}

fn slice() -> Value {
    json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"namespace": "default", "name": "bench", "labels": {"kubernetes.io/service-name": "bench"}},
        "ports": ports(), "endpoints": [{"addresses": ["10.61.0.2"], "nodeName": "node", "conditions": {"ready": true}}]})
}
