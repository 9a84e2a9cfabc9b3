//! The proxy's memory per idle connection.

use std::io;
use std::net::{TcpListener, TcpStream};
use std::sync::mpsc;
use std::time::Duration;

use anyhow::{Context, Result};
use nix::sys::resource::{Resource, getrlimit, setrlimit};

use super::cluster::service_address;
use super::topology::IDLE_PORT;
use crate::hosts;
use crate::process::ChildProcess;
use crate::report::{Report, goal_status};

const CONNECTIONS: usize = 3_000;
/// The maximum number of connections that wait to be accepted. It is below the listen backlog of the
/// standard library.
const MAX_PENDING: usize = 64;
const TIMEOUT: Duration = Duration::from_secs(10);
const GOAL_KIB: f64 = 10.0;

/// Opens the connections, measures the proxy's memory, and adds the table to the report.
pub(crate) fn measure(report: &mut Report, proxy: &ChildProcess) -> Result<()> {
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE)?;
    setrlimit(Resource::RLIMIT_NOFILE, hard, hard)?;
    let listener = hosts::run_on("server", || TcpListener::bind(("0.0.0.0", IDLE_PORT)))??;
    let (accepted_tx, accepted_rx) = mpsc::channel();
    let server = std::thread::spawn(move || {
        hosts::enter("server")?;
        let streams = listener.incoming().take(CONNECTIONS).inspect(|_| {
            // The client does not wait for the last notifications.
            let _ = accepted_tx.send(());
        });
        anyhow::Ok(streams.collect::<io::Result<Vec<TcpStream>>>()?)
    });
    let before = proxy.rss_mib()?;
    let address = service_address(IDLE_PORT);
    let open = move |number| {
        // An overflowing accept queue would drop connections.
        if number >= MAX_PENDING {
            accepted_rx.recv_timeout(TIMEOUT).context("the server accepted no connection in time")?;
        }
        Ok(TcpStream::connect(&address)?)
    };
    let streams = hosts::run_on("client", || (0..CONNECTIONS).map(open).collect::<Result<Vec<_>>>())?;
    let streams = streams.context("cannot open a connection")?;
    let server_streams = server.join().map_err(|_| anyhow::anyhow!("the server panicked"))??;
    let kib_per_connection = (proxy.rss_mib()? - before) * 1024.0 / CONNECTIONS as f64;
    report.start_table(
        "Memory of the proxy for each idle connection",
        &["connections", "KiB per connection", "goal", ""],
    );
    report.add_row([
        server_streams.len().to_string(),
        format!("{kib_per_connection:.1}"),
        format!("< {GOAL_KIB}"),
        goal_status(kib_per_connection, GOAL_KIB),
    ]);
    drop(streams);
    Ok(())
}
