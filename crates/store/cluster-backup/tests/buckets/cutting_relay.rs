//! A relay to a port on loopback. It cuts a connection whenever so many bytes have passed.

use std::io;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinHandle, JoinSet};

/// More than a part of an upload, which has to arrive in one piece.
const UPLOAD_BYTES_PER_CUT: usize = 13 << 20;
const DOWNLOAD_BYTES_PER_CUT: usize = 3 << 20;

pub(crate) struct CuttingRelay {
    pub(crate) port: u16,
    counts: Arc<RelayCounts>,
    task: JoinHandle<()>,
}

#[derive(Default)]
struct RelayCounts {
    uploaded_bytes: AtomicUsize,
    downloaded_bytes: AtomicUsize,
    cuts: AtomicUsize,
}

impl CuttingRelay {
    pub(crate) async fn start(server_port: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let counts = Arc::new(RelayCounts::default());
        let shared = counts.clone();
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                connections.spawn(relay(client, server_port, shared.clone()));
            }
        });
        Self { port, counts, task }
    }

    /// The number of cuts since the last call.
    pub(crate) fn take_cut_count(&self) -> usize {
        self.counts.cuts.swap(0, Ordering::Relaxed)
    }
}

impl Drop for CuttingRelay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn relay(mut client: TcpStream, server_port: u16, counts: Arc<RelayCounts>) -> io::Result<()> {
    let mut server = TcpStream::connect((Ipv4Addr::LOCALHOST, server_port)).await?;
    let (from_client, to_client) = client.split();
    let (from_server, to_server) = server.split();
    let is_cut = tokio::select! {
        ended = copy_until_cut(from_client, to_server, &counts.uploaded_bytes, UPLOAD_BYTES_PER_CUT) => ended?,
        ended = copy_until_cut(from_server, to_client, &counts.downloaded_bytes, DOWNLOAD_BYTES_PER_CUT) => ended?,
    };
    counts.cuts.fetch_add(is_cut.into(), Ordering::Relaxed);
    Ok(())
}

/// Returns whether it has cut the stream, which otherwise has ended.
async fn copy_until_cut(
    mut source: impl AsyncRead + Unpin,
    mut sink: impl AsyncWrite + Unpin,
    total_bytes: &AtomicUsize,
    bytes_per_cut: usize,
) -> io::Result<bool> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let length = source.read(&mut buffer).await?;
        let before = total_bytes.fetch_add(length, Ordering::Relaxed);
        if length == 0 || before % bytes_per_cut + length >= bytes_per_cut {
            return Ok(length > 0);
        }
        sink.write_all(&buffer[..length]).await?;
    }
}
