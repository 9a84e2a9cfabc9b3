//! Judges a volume from outside its hosts. A pod counts in a file, and reports each number once its sync has returned.
//! Each later run of the pod must find at least that number.

use std::io::{BufRead as _, BufReader};
use std::net::{TcpListener, TcpStream};
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Instant;

use anyhow::{Context as _, Result, ensure};

/// One run of the writer.
#[derive(Clone, Debug)]
pub struct WriterRun {
    /// The node of its pod.
    pub node: String,
    /// The number that the volume had at its start.
    pub found: u64,
    /// The last one that it has reported, or else the one that it found.
    pub synced: u64,
    /// When its first and its last number have arrived.
    pub active: Option<RangeInclusive<Instant>>,
}

/// The server that writers report to. Its threads end with the test program.
pub struct SyncLedger {
    address: String,
    port: u16,
    runs: Arc<Mutex<Vec<WriterRun>>>,
}

impl SyncLedger {
    /// Listens on a free port.
    ///
    /// # Panics
    /// If this host lacks the address.
    #[must_use]
    pub fn start(address: &str) -> Self {
        let listener = TcpListener::bind((address, 0)).expect("the address is this host's");
        let port = listener.local_addr().expect("it is bound").port();
        let runs = Arc::<Mutex<Vec<WriterRun>>>::default();
        let shared = runs.clone();
        thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                let runs = shared.clone();
                thread::spawn(move || record_run(connection, &runs));
            }
        });
        Self { address: address.to_owned(), port, runs }
    }

    /// A container in YAML's flow style that writes to the volume `data`. It overwrites, as a database does in its log,
    /// so no commit of a journal helps it.
    #[must_use]
    pub fn writer_container(&self) -> String {
        let script = format!(
            "n=$(cat /data/count || echo 0); \
             {{ echo $NODE $((n)); \
                while printf %12d $((n += 1)) >/dev/shm/count && dd if=/dev/shm/count of=/data/count conv=notrunc,fsync status=none; \
                do echo $n; usleep 200000; done; }} | nc {} {}",
            self.address, self.port
        );
        format!(
            "{{name: writer, image: 'xebec.local/busybox:1', command: [sh, -c, '{script}'], \
              env: [{{name: NODE, valueFrom: {{fieldRef: {{fieldPath: spec.nodeName}}}}}}], \
              volumeMounts: [{{name: data, mountPath: /data}}]}}"
        )
    }

    /// In the order of their starts.
    #[must_use]
    pub fn runs(&self) -> Vec<WriterRun> {
        lock(&self.runs).clone()
    }

    /// The highest number that any run has reported.
    #[must_use]
    pub fn confirmed(&self) -> u64 {
        self.runs().iter().map(|run| run.synced).max().unwrap_or_default()
    }

    /// The newest run, once it has itself synced a number above this one.
    ///
    /// # Errors
    /// Until then.
    pub fn find_run_beyond(&self, number: u64) -> Result<WriterRun> {
        let run = self.runs().pop().context("no writer has started")?;
        ensure!(run.synced > number.max(run.found), "the last run is {run:?}");
        Ok(run)
    }

    /// # Panics
    /// If a run has not found a number that an earlier one had reported, also after that start.
    pub fn assert_no_loss(&self) {
        let runs = self.runs();
        assert!(
            runs.windows(2).all(|pair| pair[1].found >= pair[0].synced),
            "a confirmed write is lost: {runs:#?}"
        );
    }
}

fn lock(runs: &Mutex<Vec<WriterRun>>) -> MutexGuard<'_, Vec<WriterRun>> {
    runs.lock().unwrap_or_else(PoisonError::into_inner)
}

fn record_run(connection: TcpStream, runs: &Mutex<Vec<WriterRun>>) -> Option<()> {
    let mut lines = BufReader::new(connection).lines().map_while(Result::ok);
    let first = lines.next()?;
    let (node, found) = first.split_once(' ')?;
    let found = found.parse().ok()?;
    let index = {
        let mut all = lock(runs);
        all.push(WriterRun { node: node.to_owned(), found, synced: found, active: None });
        all.len() - 1
    };
    // A power cut can leave the start of a number.
    for number in lines.filter_map(|line| line.parse::<u64>().ok()) {
        let run = &mut lock(runs)[index];
        run.synced = run.synced.max(number);
        let now = Instant::now();
        run.active = Some(run.active.as_ref().map_or(now, |times| *times.start())..=now);
    }
    Some(())
}
