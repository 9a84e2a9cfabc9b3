//! Port-forward with channels, as the Python and JavaScript clients use it: one connection for each port in
//! the query.
//!
//! A port has a data channel and then an error channel. The first message on each is the port's number.

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::join_all;
use tokio::sync::mpsc;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_rpc::v1::port_forward_request::Message;

use super::super::channels;
use super::super::socket::{INPUT_CAPACITY, SocketReader};
use super::relay;
use crate::pod_streams::PodPorts;
use crate::rest::Query;

/// With more ports, the channels of the base64 protocol would leave ASCII.
const MAX_PORTS: usize = 40;

/// The ports that a query requests.
pub(super) fn requested_ports(query: &Query) -> Result<Vec<u16>, ApiError> {
    let texts = query.all("ports").flat_map(|list| list.split(','));
    let ports: Option<Vec<u16>> = texts.map(|text| text.parse().ok().filter(|port| *port > 0)).collect();
    let ports = ports.filter(|ports| (1..=MAX_PORTS).contains(&ports.len()));
    ports.ok_or_else(|| bad_request(format!("ports: must list 1 to {MAX_PORTS} numbers from 1 to 65535")))
}

/// Runs until all connections have ended. When the client leaves, the pod gets the rest of its data and then their end.
pub(super) async fn run(
    pod: PodPorts,
    ports: Vec<u16>,
    incoming: SocketReader,
    outgoing: mpsc::Sender<Bytes>,
) {
    let mut inputs = Vec::new();
    let mut connections = Vec::new();
    for (port, data_channel) in ports.into_iter().zip((0..).step_by(2)) {
        for channel in [data_channel, data_channel + 1] {
            if outgoing.send(channels::message(channel, &port.to_le_bytes())).await.is_err() {
                return;
            }
        }
        let (sender, input) = mpsc::channel(INPUT_CAPACITY);
        inputs.push(sender);
        connections.push(serve_port(&pod, port, data_channel, input, &outgoing));
    }
    tokio::select! {
        _ = join_all(connections) => {}
        () = forward_input(incoming, inputs).then(|()| std::future::pending()) => {}
    }
}

async fn serve_port(
    pod: &PodPorts,
    port: u16,
    data_channel: u8,
    input: mpsc::Receiver<Message>,
    outgoing: &mpsc::Sender<Bytes>,
) {
    if let Err(detail) =
        relay::relay(pod, port, input, outgoing, |data| channels::message(data_channel, data)).await
    {
        // If the client has disconnected, there is nobody to notify.
        let _ = outgoing.send(channels::message(data_channel + 1, detail.as_bytes())).await;
    }
}

async fn forward_input(mut incoming: SocketReader, inputs: Vec<mpsc::Sender<Message>>) {
    while let Some(message) = incoming.recv().await {
        let channel = message.first().filter(|channel| channel.is_multiple_of(2));
        if let Some(input) = channel.and_then(|channel| inputs.get(usize::from(channel / 2))) {
            // The other connections go on when one has ended.
            let _ = input.send(Message::Data(message.slice(1..))).await;
        }
    }
    join_all(inputs.iter().map(|input| input.send(Message::Closed(true)))).await;
}
