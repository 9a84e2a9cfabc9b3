//! Relays one connection until both directions have ended. It counts as one request in the log and the metrics.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use http::StatusCode;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, copy, split};
use tokio::time::timeout;
use xebec_ingress_routes::{ErrorReason, IngressBackend};

use crate::access::admit_address;
use crate::access_log::{AccessRecord, RequestLine};
use crate::downstream::client_info::ClientInfo;
use crate::downstream::transport::Transport;
use crate::request_handler::RequestHandler;
use crate::upstream::endpoint_selection::try_endpoints;
use crate::upstream::endpoint_tls::EndpointTls;

/// How long a client may go on sending after the endpoint has ended.
const HALF_CLOSED_TIME: Duration = Duration::from_secs(60);
const INTERRUPTED: ErrorReason = ErrorReason::new(StatusCode::BAD_GATEWAY, "the connection was interrupted");

pub(crate) struct StreamRelay {
    pub(crate) backend: Arc<IngressBackend>,
    pub(crate) tls: Option<EndpointTls>,
    /// What was read from the client to find the backend.
    pub(crate) first_bytes: Vec<u8>,
}

impl StreamRelay {
    pub(crate) async fn run(self, handler: &RequestHandler, transport: Transport, client: &ClientInfo) {
        let (scheme, host) = client.arrival.server_name.as_deref().map_or(("tcp", "-"), |name| ("tls", name));
        let line = RequestLine { client: client.text(), method: "-", scheme, host, path: "", version: "-" };
        let mut record = AccessRecord::new(&handler.log, &line);
        record.set_metrics(handler.metrics.of_backend(&self.backend));
        let error = self.relay(handler, transport, client, &mut record).await.err();
        record.set_status(error.map_or(StatusCode::OK, |error| error.status).as_u16());
        record.set_reason(error.map_or("", |error| error.text));
    }

    async fn relay(
        self,
        handler: &RequestHandler,
        transport: Transport,
        client: &ClientInfo,
        record: &mut AccessRecord,
    ) -> Result<(), ErrorReason> {
        let mut client_slot = None;
        admit_address(handler, &self.backend, client, &mut client_slot)?;
        let _admitted = handler.client_slots.admit(
            &self.backend.namespace,
            self.tls.is_some(),
            &client.connection_load,
        )?;
        let endpoints = handler.endpoints_of(&self.backend).await?;
        let start = rand::random::<u32>() as usize;
        let connect = |endpoint, time_limit| {
            record.set_endpoint(endpoint);
            handler.upstream.open_stream(
                endpoint,
                self.tls.as_ref(),
                self.backend.connect_timeout(time_limit),
            )
        };
        let mut endpoint = try_endpoints(&handler.suspects, &endpoints, start, connect).await?;
        endpoint.write_all(&self.first_bytes).await.map_err(|_| INTERRUPTED)?;
        drop(self);
        let (from_client, to_client) = split(transport);
        let (from_endpoint, to_endpoint) = split(endpoint);
        let mut upload = pin!(pass_on(from_client, to_endpoint));
        let mut download = pin!(pass_on(from_endpoint, to_client));
        let bytes = tokio::select! {
            sent = &mut upload => {
                sent?;
                download.await?
            }
            received = &mut download => {
                let bytes = received?;
                let _ = timeout(HALF_CLOSED_TIME, upload).await;
                bytes
            }
        };
        record.add_bytes(bytes as usize);
        Ok(())
    }
}

async fn pass_on(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
) -> Result<u64, ErrorReason> {
    let bytes = copy(&mut from, &mut to).await.map_err(|_| INTERRUPTED)?;
    // The receiver may have closed already.
    let _ = to.shutdown().await;
    Ok(bytes)
}
