//! The baseline for the store: members of etcd on loopback, with default settings.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tempfile::TempDir;
use tonic::transport::Channel;

use crate::process::ChildProcess;

const TIMEOUT: Duration = Duration::from_secs(20);

/// The running members. Dropping this kills them.
pub(crate) struct EtcdCluster {
    pub(crate) processes: Vec<ChildProcess>,
    _dir: TempDir,
}

impl EtcdCluster {
    /// Starts the members and waits until they accept a write.
    pub(crate) async fn boot(program: &Path, members: usize) -> Result<Self> {
        let dir = TempDir::with_prefix("xebec-bench-etcd-")?;
        let peers: Vec<String> =
            (0..members).map(|i| format!("e{i}=http://127.0.0.1:{}", 2400 + i)).collect();
        let mut processes = Vec::new();
        for index in 0..members {
            let client = client_url(index);
            let peer = format!("http://127.0.0.1:{}", 2400 + index);
            let mut command = Command::new(program);
            command
                .args(["--name", &format!("e{index}"), "--initial-cluster", &peers.join(",")])
                .args(["--data-dir", &dir.path().join(format!("e{index}")).display().to_string()])
                .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
                .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
            processes.push(ChildProcess::start(&mut command, &dir.path().join("log"))?);
        }
        let etcd = Self { processes, _dir: dir };
        etcd.wait_until_writable().await?;
        Ok(etcd)
    }

    async fn wait_until_writable(&self) -> Result<()> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let attempt =
                async { EtcdClient::connect(0).await?.put("ready".to_owned(), "yes".to_owned()).await };
            match attempt.await {
                Ok(_) => return Ok(()),
                Err(error) if Instant::now() > deadline => bail!("etcd did not start: {error}"),
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            }
        }
    }
}

pub(crate) fn client_url(index: usize) -> String {
    format!("http://127.0.0.1:{}", 2379 + 10 * index)
}

/// The required fields of etcd's `KV/Put` request (`etcdserverpb`, rpc.proto).
#[derive(Clone, prost::Message)]
struct PutRequest {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(string, tag = "2")]
    value: String,
}

/// The fields of the response are ignored.
#[derive(Clone, prost::Message)]
struct PutResponse {}

/// One connection to a member.
pub(crate) struct EtcdClient(tonic::client::Grpc<Channel>);

impl EtcdClient {
    /// Connects to the member with this index.
    pub(crate) async fn connect(index: usize) -> Result<Self> {
        let channel = Channel::from_shared(client_url(index))?.connect().await?;
        Ok(Self(tonic::client::Grpc::new(channel)))
    }

    /// Writes one key.
    pub(crate) async fn put(&mut self, key: String, value: String) -> Result<()> {
        self.0.ready().await?;
        let path = http::uri::PathAndQuery::from_static("/etcdserverpb.KV/Put");
        let codec = tonic_prost::ProstCodec::<PutRequest, PutResponse>::default();
        self.0.unary(tonic::Request::new(PutRequest { key, value }), path, codec).await?;
        Ok(())
    }
}
