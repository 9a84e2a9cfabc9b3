//! A web server that sleeps after a second, behind a Service.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use xebec_client::{Client, ListParams};
use xebec_json::json;
use xebec_model::sleep_names::SLEEP_AFTER;
use xebec_model::{deployment, pod, service};
use xebec_service_routes::waking::MAX_WAIT;
use xebec_sleep::SleepState;

use crate::node::IMAGE;
use crate::objects;

pub(super) const SLEEP_TIME: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) struct SleepingApplication {
    client: Client,
    name: String,
    address: SocketAddr,
}

impl SleepingApplication {
    pub(super) async fn create(client: &Client, name: String, has_probe: bool) -> Result<Self> {
        let probe = has_probe.then(|| json!({"tcpSocket": {"port": 8080}}));
        let container = json!({"name": "main", "image": IMAGE, "imagePullPolicy": "Never",
            "args": ["httpd", "-f", "-p", "8080"], "readinessProbe": probe});
        let spec = json!({"terminationGracePeriodSeconds": 0, "containers": [container]});
        let mut deployment = objects::deployment("default", &name, 1, spec);
        deployment["metadata"]["annotations"] = json!({SLEEP_AFTER: format!("{}s", SLEEP_TIME.as_secs())});
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": name},
            "spec": {"selector": {"app": name}, "ports": [{"port": 80, "targetPort": 8080}]}});
        objects::create(client, &service).await?;
        objects::create(client, &deployment).await?;
        let service = client.get(service::KIND, "default", &name).await?;
        let address: IpAddr = service::spec::CLUSTER_IP.get(&service).parse()?;
        Ok(Self { client: client.clone(), name, address: (address, 80).into() })
    }

    pub(super) async fn state(&self) -> Result<Option<SleepState>> {
        Ok(SleepState::find(&self.client.get(deployment::KIND, "default", &self.name).await?))
    }

    pub(super) async fn wait_until_gone(&self) -> Result<()> {
        let deadline = Instant::now() + MAX_WAIT;
        let own = ListParams { label_selector: format!("app={}", self.name), ..ListParams::default() };
        while !matches!(self.state().await?, Some(SleepState::Asleep { .. }))
            || !self.client.list(pod::KIND, "default", &own).await?.items.is_empty()
        {
            ensure!(Instant::now() < deadline, "{} does not fall asleep", self.name);
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Connects, waits for `pause`, and sends one request. It is not repeated.
    pub(super) async fn call(&self, pause: Duration) -> Result<()> {
        let exchange = async {
            let mut stream = TcpStream::connect(self.address).await?;
            if !pause.is_zero() {
                sleep(pause).await;
            }
            stream.write_all(b"GET / HTTP/1.0\r\n\r\n").await?;
            let mut response = String::new();
            stream.read_to_string(&mut response).await?;
            ensure!(response.starts_with("HTTP/1."), "the response is {response:?}");
            Ok(())
        };
        timeout(MAX_WAIT, exchange).await.unwrap_or_else(|late| Err(late.into())).context(self.name.clone())
    }
}
