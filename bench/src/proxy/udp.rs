//! The UDP benchmark: an echo server, and a client that keeps a window of datagrams in flight on each
//! of its sockets.

use std::io::{ErrorKind, IoSlice, IoSliceMut};
use std::net::UdpSocket;
use std::os::fd::{AsFd, AsRawFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::socket::{MsgFlags, MultiHeaders, SockaddrIn, recvmmsg, sendmmsg};

use super::TrafficPath;
use super::tcp::PathSamples;
use super::topology::ECHO_PORT;
use crate::BenchOptions;
use crate::hosts;
use crate::report::Report;
use crate::stats::median;

const DATAGRAM_BYTES: [usize; 2] = [64, 1200];
/// The number of client sockets. Each is one flow.
const SOCKETS: usize = 16;
/// The number of datagrams in flight per socket.
const WINDOW: usize = 16;
/// The number of datagrams per system call.
const BATCH_SIZE: usize = 32;
/// The minimum ratio of Xebec's echo rate to that of nginx.
const GOAL_RATIO: f64 = 1.4;

/// Measures both datagram sizes on all paths in alternation, and adds the table to the report.
pub(crate) fn measure(options: &BenchOptions, report: &mut Report, paths: &[TrafficPath<'_>]) -> Result<()> {
    let headers =
        ["bytes", "path", "1000 echoes/s", "xebec ÷ path", "process CPU µs", "machine CPU µs", "goal"];
    report.start_table("UDP through a node: echo rate and CPU per echo", &headers);
    for size in DATAGRAM_BYTES {
        let mut samples: Vec<PathSamples> = paths.iter().map(|_| PathSamples::default()).collect();
        for _ in 0..options.rounds {
            for (path, samples) in paths.iter().zip(&mut samples) {
                let address = (path.address)(ECHO_PORT);
                let load = || hosts::run_on("client", || echo_rate(&address, size, options.seconds));
                samples.record(path, || load()?.with_context(|| format!("{} at {address}", path.name)))?;
            }
        }
        let xebec = median(&mut samples[0].values);
        for (path, samples) in paths.iter().zip(&mut samples) {
            let total: f64 = samples.values.iter().sum::<f64>() * options.seconds as f64;
            let value = median(&mut samples.values);
            let per_echo = |time: Duration| format!("{:.1}", time.as_secs_f64() * 1e6 / total);
            let goal = (path.name == "nginx stream").then(|| {
                format!("≥ {GOAL_RATIO}: {}", if xebec / value >= GOAL_RATIO { "met" } else { "missed" })
            });
            report.add_row([
                size.to_string(),
                path.name.to_owned(),
                format!("{:.1}", value / 1e3),
                format!("{:.2}", xebec / value),
                path.process.map_or_else(|| "–".to_owned(), |_| per_echo(samples.process_cpu)),
                per_echo(samples.machine_cpu),
                goal.unwrap_or_default(),
            ]);
        }
    }
    Ok(())
}

/// Runs the client and returns the echoes per second.
fn echo_rate(address: &str, size: usize, seconds: u64) -> Result<f64> {
    let sockets: Vec<UdpSocket> = (0..SOCKETS).map(|_| connect(address)).collect::<Result<_>>()?;
    let mut batch = DatagramBatch::new();
    for socket in &sockets {
        batch.send_new(socket, size, WINDOW)?;
    }
    let start = Instant::now();
    let duration = Duration::from_secs(seconds);
    let mut echoes = 0_u64;
    let mut last_echo = Instant::now();
    while start.elapsed() < duration {
        let mut poll_fds: Vec<PollFd<'_>> =
            sockets.iter().map(|socket| PollFd::new(socket.as_fd(), PollFlags::POLLIN)).collect();
        poll(&mut poll_fds, PollTimeout::from(100_u16))?;
        let ready: Vec<bool> = poll_fds.iter().map(|fd| fd.any().unwrap_or_default()).collect();
        for (socket, _) in sockets.iter().zip(ready).filter(|(_, ready)| *ready) {
            echoes += batch.echo(socket, false)? as u64;
            last_echo = Instant::now();
        }
        if last_echo.elapsed() > Duration::from_millis(200) {
            // All datagrams in flight were lost.
            sockets.iter().try_for_each(|socket| batch.send_new(socket, size, WINDOW))?;
            last_echo = Instant::now();
        }
    }
    ensure!(echoes > 0, "no echo was received");
    Ok(echoes as f64 / start.elapsed().as_secs_f64())
}

fn connect(address: &str) -> Result<UdpSocket> {
    let socket = UdpSocket::bind("0.0.0.0:0")?;
    socket.connect(address)?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

/// Buffers for a batch.
struct DatagramBatch {
    buffers: Box<[[u8; 2048]; BATCH_SIZE]>,
}

impl DatagramBatch {
    fn new() -> Self {
        Self { buffers: Box::new([[b'x'; 2048]; BATCH_SIZE]) }
    }

    fn send_new(&mut self, socket: &UdpSocket, size: usize, count: usize) -> Result<()> {
        for _ in 0..count {
            match socket.send(&self.buffers[0][..size]) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => return Ok(()),
                result => drop(result?),
            }
        }
        Ok(())
    }

    /// Receives a batch, sends it back, and returns its size. An `unconnected` socket addresses each
    /// datagram to its sender.
    fn echo(&mut self, socket: &UdpSocket, unconnected: bool) -> Result<usize> {
        let mut headers = MultiHeaders::<SockaddrIn>::preallocate(BATCH_SIZE, None);
        let mut slots = self.buffers.each_mut().map(|buffer| [IoSliceMut::new(buffer)]);
        let flags = MsgFlags::MSG_DONTWAIT;
        let received: Vec<(usize, Option<SockaddrIn>)> =
            match recvmmsg(socket.as_raw_fd(), &mut headers, slots.iter_mut(), flags, None) {
                Err(nix::Error::EAGAIN | nix::Error::ECONNREFUSED) => return Ok(0),
                result => result?.map(|message| (message.bytes, message.address)).collect(),
            };
        let slices: Vec<[IoSlice<'_>; 1]> = received
            .iter()
            .zip(self.buffers.iter())
            .map(|((length, _), buffer)| [IoSlice::new(&buffer[..*length])])
            .collect();
        let destinations: Vec<Option<SockaddrIn>> =
            received.iter().map(|(_, sender)| if unconnected { *sender } else { None }).collect();
        let mut headers = MultiHeaders::<SockaddrIn>::preallocate(received.len(), None);
        match sendmmsg(socket.as_raw_fd(), &mut headers, &slices, destinations, [], flags) {
            Ok(_) | Err(nix::Error::EAGAIN | nix::Error::ECONNREFUSED) => Ok(received.len()),
            Err(error) => Err(error.into()),
        }
    }
}

/// A UDP echo server. Dropping it stops the server.
pub(crate) struct EchoServer {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<Result<()>>>,
}

impl EchoServer {
    /// Starts the server on a thread on the host `server`.
    pub(crate) fn start(port: u16) -> Result<Self> {
        let stop = Arc::new(AtomicBool::new(false));
        let stopping = Arc::clone(&stop);
        let thread = std::thread::Builder::new().spawn(move || {
            hosts::enter("server")?;
            let socket = UdpSocket::bind(("0.0.0.0", port))?;
            let mut batch = DatagramBatch::new();
            while !stopping.load(Ordering::Relaxed) {
                poll(&mut [PollFd::new(socket.as_fd(), PollFlags::POLLIN)], PollTimeout::from(100_u16))?;
                batch.echo(&socket, true)?;
            }
            Ok(())
        })?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for EchoServer {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}
