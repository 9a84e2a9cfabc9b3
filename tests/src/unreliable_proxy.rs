//! Stands before an HTTP server, and on demand answers with 503 and cuts bodies off, as a busy bucket does.

use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;

const BUSY_ANSWER: &[u8] =
    b"HTTP/1.1 503 Service Unavailable\r\nRetry-After: 1\r\nConnection: close\r\nContent-Length: 0\r\n\r\n";
/// While it fails, one of so many requests is refused, and one of so many reads from the server ends half way.
const REFUSAL_PERIOD: u64 = 11;
const CUT_PERIOD: u64 = 13;

/// A running proxy. It ends with the process.
pub struct UnreliableProxy {
    /// Stands for the server's.
    pub url: String,
    faults: Arc<ProxyFaults>,
}

#[derive(Default)]
struct ProxyFaults {
    is_failing: AtomicBool,
    requests: AtomicU64,
    reads: AtomicU64,
}

impl ProxyFaults {
    fn is_due(&self, counter: &AtomicU64, period: u64) -> bool {
        self.is_failing.load(Ordering::Relaxed)
            && (counter.fetch_add(1, Ordering::Relaxed) + 1).is_multiple_of(period)
    }
}

impl UnreliableProxy {
    /// Listens on the host of `server_url`, which is `http://IP:PORT`.
    ///
    /// # Panics
    /// If it gets no port there.
    #[must_use]
    pub fn start(server_url: &str) -> Self {
        let server = server_url.trim_start_matches("http://").to_owned();
        let (ip, _) = server.rsplit_once(':').expect("it has a port");
        let listener = TcpListener::bind((ip, 0)).expect("a port is free");
        let url = format!("http://{}", listener.local_addr().expect("it is bound"));
        let faults = Arc::<ProxyFaults>::default();
        let shared = faults.clone();
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let server = server.clone();
                let faults = shared.clone();
                thread::spawn(move || relay(&client, &server, &faults));
            }
        });
        Self { url, faults }
    }

    /// Begins or ends the faults.
    pub fn set_failing(&self, is_failing: bool) {
        self.faults.is_failing.store(is_failing, Ordering::Relaxed);
    }

    /// How many requests it has refused, and how many answers it has cut off.
    #[must_use]
    pub fn count_faults(&self) -> (u64, u64) {
        let count = |counter: &AtomicU64, period| counter.load(Ordering::Relaxed) / period;
        (count(&self.faults.requests, REFUSAL_PERIOD), count(&self.faults.reads, CUT_PERIOD))
    }
}

fn relay(client: &TcpStream, server: &str, faults: &ProxyFaults) -> io::Result<()> {
    let server = &TcpStream::connect(server)?;
    let close_both = || [client, server].map(|end| end.shutdown(Shutdown::Both));
    thread::scope(|scope| {
        scope.spawn(|| {
            let _ = pass_on(server, client, |part| {
                faults.is_due(&faults.reads, CUT_PERIOD).then(|| &part[..part.len() / 2])
            });
            close_both()
        });
        let _ = pass_on(client, server, |part| {
            let is_request =
                ["GET /", "PUT /", "POST /", "DELETE /"].iter().any(|it| part.starts_with(it.as_bytes()));
            let is_refused = is_request && faults.is_due(&faults.requests, REFUSAL_PERIOD);
            is_refused.then(|| {
                let _ = { client }.write_all(BUSY_ANSWER);
                &part[..0]
            })
        });
        drop(close_both());
    });
    Ok(())
}

/// Copies until `find_last` returns what is to be sent in the place of a part.
fn pass_on(
    mut from: &TcpStream,
    mut to: &TcpStream,
    find_last: impl Fn(&[u8]) -> Option<&[u8]>,
) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let length = from.read(&mut buffer)?;
        match find_last(&buffer[..length]) {
            _ if length == 0 => return Ok(()),
            Some(last) => return to.write_all(last),
            None => to.write_all(&buffer[..length])?,
        }
    }
}
