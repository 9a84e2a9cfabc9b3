//! The cluster under test: three masters with 1,000 Services, two nodes' proxies, a DNS server, an
//! ingress, and one pod behind two Services. The benchmark writes the pod's status itself.

use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use tokio::time::timeout;
use xebec_apimachinery::object::Object;
use xebec_client::{Cache, CacheSelection, Client, Patch};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_model::well_known::SERVICE_NAME;

use super::TIMEOUT;
use super::probe::{DNS_ADDRESS, HOST, INGRESS_ADDRESS, PROBES, SERVICE_ADDRESS};
use crate::BenchOptions;
use crate::hosts;
use crate::masters::{MasterGroup, client_address};
use crate::objects::{create, create_many};
use crate::process::ChildProcess;
use crate::sandbox::HOST_ADDRESS;
use crate::service_account::PodCredentials;
use crate::wait::eventually;

const SERVICES: usize = 1000;
/// The pod listens on this port of the masters' host.
const POD_PORT: u16 = 9080;
const NODES: [(&str, &str); 2] = [("node-1", "10.98.0.31"), ("node-2", "10.98.0.32")];

/// The running cluster. Dropping this kills its processes.
pub(super) struct EndpointCluster {
    client: Client,
    /// The slices of the pod's Services.
    slices: Arc<Cache>,
    // Fields are dropped in this order.
    _processes: Vec<ChildProcess>,
    _credentials: [PodCredentials; 2],
    _dir: TempDir,
    _masters: MasterGroup,
}

impl EndpointCluster {
    /// Starts all processes and waits until they serve. The pod is left not ready.
    pub(super) async fn start(options: &BenchOptions) -> Result<Self> {
        let masters = MasterGroup::boot(&options.xebec, 3).await?;
        let client = masters.client(1)?;
        create_many(&client, SERVICES, background_service).await?;
        create_many(&client, SERVICES, background_slice).await?;
        for object in [service("bench", None), service("bench-pods", Some("None")), ingress(), pod()] {
            create(&client, &object).await?;
        }
        let dir = TempDir::with_prefix("xebec-bench-endpoints-")?;
        let credentials = [
            PodCredentials::for_account(&client, "kube-proxy").await?,
            PodCredentials::for_account(&client, "ingress").await?,
        ];
        let mut processes = vec![start_backend(&dir)?];
        let servers = [0, 1, 2].map(client_address).join(",");
        hosts::create(&NODES.map(|(node, _)| node))?;
        for (node, address) in NODES {
            hosts::connect_to_masters(node, address)?;
            let mut command = hosts::command(node, "unshare");
            credentials[0].mount_in(&mut command).arg(&options.xebec).arg("proxy").env("NODE_NAME", node);
            command.env("XEBEC_SERVERS", &servers);
            processes.push(ChildProcess::start(&mut command, &dir.path().join(node))?);
        }
        let mut dns = Command::new(&options.xebec);
        dns.arg("dns").env("KUBECONFIG", masters.kubeconfig_path());
        dns.env("XEBEC_DNS_LISTEN", DNS_ADDRESS.to_string()).env("XEBEC_DNS_HEALTH", "127.0.0.1:5380");
        processes.push(ChildProcess::start(&mut dns, &dir.path().join("dns"))?);
        let mut ingress = Command::new("unshare");
        credentials[1]
            .mount_in(&mut ingress)
            .arg(&options.xebec)
            .arg("ingress")
            .env("XEBEC_SERVERS", &servers);
        ingress
            .env("XEBEC_INGRESS_HTTP", INGRESS_ADDRESS.to_string())
            .env("XEBEC_INGRESS_HTTPS", "127.0.0.1:8441");
        processes.push(ChildProcess::start(&mut ingress, &dir.path().join("ingress"))?);
        let label_selector = format!("{SERVICE_NAME} in (bench,bench-pods)");
        let selection =
            CacheSelection { label_selector, ..CacheSelection::all(("discovery.k8s.io", "endpointslices")) };
        let (slices, _) = Cache::start(client.clone(), selection);
        let cluster = Self {
            client,
            slices,
            _processes: processes,
            _credentials: credentials,
            _dir: dir,
            _masters: masters,
        };
        cluster.warm_up().await?;
        Ok(cluster)
    }

    /// Waits until every probe has seen the pod ready, and then not ready.
    async fn warm_up(&self) -> Result<()> {
        for ready in [true, false] {
            self.set_ready(ready).await?;
            for probe in PROBES {
                let wait = move || {
                    probe.enter_host()?;
                    eventually(probe.name, || {
                        ensure!(probe.is_served()? == ready, "the probe does not see ready={ready}");
                        Ok(())
                    })
                };
                let thread = std::thread::spawn(wait);
                let joined = tokio::task::spawn_blocking(move || thread.join()).await?;
                joined.map_err(|_| anyhow::anyhow!("probe {:?} panicked", probe.name))??;
            }
        }
        Ok(())
    }

    /// Returns the time at which the slices of both Services show the given readiness.
    pub(super) fn wait_for_slices(
        &self,
        ready: bool,
    ) -> impl Future<Output = Result<Instant>> + Send + 'static {
        let slices = Arc::clone(&self.slices);
        let mut changes = self.slices.changes();
        let has_readiness = move |slice: &Arc<Object>| {
            slice.get(&["endpoints"]).and_then(|all| all.pointer("/0/conditions/ready"))
                == Some(&Value::Bool(ready))
        };
        let wait = async move {
            while slices.list().iter().filter(|slice| has_readiness(slice)).count() < 2 {
                changes.recv().await?;
            }
            Ok(Instant::now())
        };
        async { timeout(TIMEOUT, wait).await.context("timed out waiting for the EndpointSlices")? }
    }

    /// Writes the pod's status as its agent would.
    pub(super) async fn set_ready(&self, ready: bool) -> Result<()> {
        let pods = resource_table::find("", "pods").expect("the resource is built in");
        let status = if ready { "True" } else { "False" };
        let address = HOST_ADDRESS.to_string();
        let patch = Patch::Merge(
            json!({"status": {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}],
            "conditions": [{"type": "Ready", "status": status}]}}),
        );
        let patched = self.client.patch_subresource(pods, "default", "bench", "status", &patch).await;
        patched.context("cannot update the pod's status")?;
        Ok(())
    }
}

/// Starts the web server that stands in for the pod.
fn start_backend(dir: &TempDir) -> Result<ChildProcess> {
    let config = format!(
        "daemon off;\nmaster_process off;\npid endpoint.pid;\nerror_log stderr crit;\nevents {{}}\n\
         http {{ access_log off; server {{ listen {HOST_ADDRESS}:{POD_PORT}; location / {{ return 200 \"ok\\n\"; }} }} }}\n"
    );
    let path = dir.path().join("endpoint.conf");
    fs::write(&path, config)?;
    let mut command = Command::new("/usr/sbin/nginx");
    command.arg("-p").arg(dir.path()).arg("-c").arg(path);
    ChildProcess::start(&mut command, &dir.path().join("endpoint"))
        .context("cannot run nginx: install the package nginx")
}

/// A pod that is never scheduled.
fn pod() -> Value {
    json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"namespace": "default", "name": "bench", "labels": {"app": "bench"}},
        "spec": {"schedulerName": "nobody", "containers": [{"name": "main", "image": "none"}]}})
}

/// A Service that selects the pod. `address` overrides its ClusterIP.
fn service(name: &str, address: Option<&str>) -> Value {
    let address = address.map_or_else(|| SERVICE_ADDRESS.ip().to_string(), str::to_owned);
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": name},
        "spec": {"clusterIP": address, "selector": {"app": "bench"},
            "ports": [{"name": "http", "port": SERVICE_ADDRESS.port(), "targetPort": POD_PORT}]}})
}

fn ingress() -> Value {
    let backend = json!({"service": {"name": "bench", "port": {"name": "http"}}});
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"namespace": "default", "name": "bench"},
        "spec": {"ingressClassName": "xebec",
            "rules": [{"host": HOST, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}]}})
}

fn background_service(number: usize) -> Value {
    json!({"apiVersion": "v1", "kind": "Service",
        "metadata": {"namespace": "default", "name": format!("s{number}")},
        "spec": {"ports": [{"name": "http", "port": 80}]}})
}

/// A slice with two endpoints, which get no traffic.
fn background_slice(number: usize) -> Value {
    let name = format!("s{number}");
    let endpoint = |offset: usize| {
        let address = format!("10.42.{}.{}", number / 100, number % 100 * 2 + offset);
        json!({"addresses": [address], "conditions": {"ready": true}})
    };
    json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"namespace": "default", "name": name, "labels": {SERVICE_NAME: name}},
        "ports": [{"name": "http", "port": 8080}],
        "endpoints": Value::from([1, 2].map(endpoint).to_vec())})
}
