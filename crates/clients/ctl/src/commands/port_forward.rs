//! `port-forward`: forwards local ports to a pod until interrupted.
//!
//! Each connection selects a master again, so the command survives the loss of a master.

mod ports;
mod relay;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use self::relay::ForwardTarget;
use crate::output::Output;
use crate::session::Session;

/// Maximum number of open connections. Further connections wait in the kernel's queue.
const MAX_CONNECTIONS: usize = 1000;

/// Arguments of `port-forward`.
#[derive(Args)]
pub(crate) struct PortForwardArgs {
    /// POD or TYPE/NAME, such as service/web
    pub(crate) target: String,
    /// LOCAL:REMOTE, PORT for both, or :REMOTE for any free local port; REMOTE may be a port name
    #[arg(required = true, value_name = "[LOCAL:]REMOTE")]
    pub(crate) ports: Vec<String>,
    /// Local addresses to listen on: IPs or localhost
    #[arg(long, value_delimiter = ',', default_value = "localhost")]
    pub(crate) address: Vec<String>,
}

/// Forwards connections until interrupted.
pub(crate) async fn run(session: &Session, args: &PortForwardArgs, out: &mut Output) -> Result<()> {
    let (pod, forwarded) = ports::resolve_mappings(session, &args.target, &args.ports).await?;
    let target = ForwardTarget::new(session, &pod);
    let (accepted, mut connections) = mpsc::channel(1);
    // Dropping the set stops its tasks.
    let mut tasks = JoinSet::new();
    for port in &forwarded {
        for listener in listen(&args.address, port.local).await? {
            let from = listener.local_addr()?;
            out.line(format!("Forwarding from {from} -> {}", port.remote))?;
            tasks.spawn(accept(listener, port.remote, accepted.clone()));
        }
    }
    let mut relays = JoinSet::new();
    loop {
        tokio::select! {
            connection = connections.recv(), if relays.len() < MAX_CONNECTIONS => {
                let Some((stream, port)) = connection else { return Ok(()) };
                out.line(format!("Handling connection for {}", local_port(&stream)))?;
                relays.spawn(relay::relay(session.client.clone(), target.clone(), port, stream));
            }
            Some(outcome) = relays.join_next() => {
                if let Ok(Err(error)) = outcome {
                    out.note(format!("error: {error:#}"))?;
                }
            }
        }
    }
}

fn local_port(stream: &TcpStream) -> u16 {
    stream.local_addr().map_or(0, |address| address.port())
}

/// Accepts connections until the receiver is closed.
async fn accept(listener: TcpListener, port: u16, accepted: mpsc::Sender<(TcpStream, u16)>) {
    while let Ok((stream, _)) = listener.accept().await {
        if accepted.send((stream, port)).await.is_err() {
            return;
        }
    }
}

/// Listens on every address. For `localhost`, IPv4 or IPv6 alone is enough.
async fn listen(addresses: &[String], port: u16) -> Result<Vec<TcpListener>> {
    let mut listeners: Vec<TcpListener> = Vec::new();
    for address in addresses {
        if address == "localhost" {
            let ipv4 = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
            let bound_port = ipv4.as_ref().ok().and_then(|ipv4| Some(ipv4.local_addr().ok()?.port()));
            let ipv6 = TcpListener::bind((Ipv6Addr::LOCALHOST, bound_port.unwrap_or(port))).await;
            match (ipv4, ipv6) {
                (Err(error), Err(_)) => bail!(listen_error(port, &error)),
                (ipv4, ipv6) => listeners.extend(ipv4.into_iter().chain(ipv6)),
            }
            continue;
        }
        let ip: IpAddr =
            address.parse().with_context(|| format!("--address {address}: not an IP address"))?;
        let listener = TcpListener::bind(SocketAddr::new(ip, port)).await;
        listeners.push(listener.map_err(|error| anyhow::anyhow!(listen_error(port, &error)))?);
    }
    Ok(listeners)
}

fn listen_error(port: u16, error: &std::io::Error) -> String {
    format!("unable to listen on port {port}: {error}: choose another port, or use :REMOTE for any free port")
}
