//! The calls to one master or node. A master is called directly, and a node through any master.

use std::fmt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};
use tonic::Status;
use xebec_client::{Channel, call_error};
use xebec_rpc::upload;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_rpc::v1::{DescribeHostRequest, DescribeHostResponse};

use crate::session::Session;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) enum ClusterMember {
    Master { name: String, address: String },
    Node(String),
}

impl ClusterMember {
    pub(super) fn node_name(&self) -> Option<&str> {
        match self {
            Self::Master { .. } => None,
            Self::Node(name) => Some(name),
        }
    }

    pub(super) async fn describe(&self, session: &Session) -> Result<DescribeHostResponse> {
        let request = DescribeHostRequest { node: self.node_name().unwrap_or_default().to_owned() };
        let call = async { self.connect(session).await?.describe_host(request).await.map_err(explain) };
        let answer = tokio::time::timeout(ANSWER_TIMEOUT, call)
            .await
            .with_context(|| format!("{self} does not answer"))?;
        Ok(answer.with_context(|| self.to_string())?.into_inner())
    }

    pub(super) async fn install(&self, session: &Session, package: &Path) -> Result<()> {
        let parts = upload::read_parts(package, self.node_name().unwrap_or_default()).await?;
        self.connect(session).await?.install_package(parts).await.map(drop).map_err(explain)
    }

    async fn connect(&self, session: &Session) -> Result<ClusterClient<Channel>> {
        let only = match self {
            Self::Master { address, .. } => Some(address.parse()?),
            Self::Node(_) => None,
        };
        Ok(ClusterClient::new(session.client.patient(only).channel().await?))
    }
}

impl fmt::Display for ClusterMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Master { name, .. } => write!(f, "master {name}"),
            Self::Node(name) => write!(f, "node {name}"),
        }
    }
}

fn explain(status: Status) -> anyhow::Error {
    call_error(&status).into()
}
