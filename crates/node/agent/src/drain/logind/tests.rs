//! The inhibitor on a private bus, where the test plays logind.

use std::path::Path;
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use zbus::{Connection, Message, MessageStream, Variant};

use super::*;

async fn start_bus(dir: &Path) -> (Child, Address) {
    let config = format!(
        "<busconfig><listen>unix:path={}/bus</listen><policy context='default'><allow own='*'/>\
         <allow send_destination='*'/><allow receive_sender='*'/></policy></busconfig>",
        dir.display()
    );
    std::fs::write(dir.join("bus.conf"), config).expect("a file");
    let mut command = Command::new("dbus-daemon");
    command.args(["--print-address", "--config-file"]).arg(dir.join("bus.conf"));
    let mut bus = command.stdout(Stdio::piped()).kill_on_drop(true).spawn().expect("package: dbus-daemon");
    let line = BufReader::new(bus.stdout.take().expect("a pipe")).lines().next_line().await;
    (bus, line.expect("text").expect("a line").parse().expect("an address"))
}

/// Answers as logind does, and hands its end of each lock to the test.
struct FakeLogind {
    connection: Connection,
    calls: MessageStream,
    is_shutting_down: bool,
}

impl FakeLogind {
    async fn start(bus: Address) -> Self {
        let connection = zbus::connection::Builder::address(bus).build().await.expect("a connection");
        let calls = MessageStream::from(&connection);
        let name = Some("org.freedesktop.DBus");
        let request =
            connection.call_method(name, "/org/freedesktop/DBus", name, "RequestName", &(SERVICE, 0u32));
        request.await.expect("the name");
        Self { connection, calls, is_shutting_down: false }
    }

    async fn announce(&mut self, is_shutting_down: bool) {
        self.is_shutting_down = is_shutting_down;
        let sent = self.connection.emit_signal(
            None::<&str>,
            PATH,
            INTERFACE,
            "PrepareForShutdown",
            &is_shutting_down,
        );
        sent.await.expect("a signal");
    }

    /// Answers calls until one takes a lock.
    async fn next_lock(&mut self) -> UnixStream {
        loop {
            let call = self.calls.next().await.expect("the bus runs").expect("a message");
            match call.header().member().map(|member| member.as_str()) {
                Some("Get") => self.send_property(&call).await,
                Some("Inhibit") => return self.send_lock(&call).await,
                _ => {}
            }
        }
    }

    async fn send_property(&self, call: &Message) {
        let (_, name): (String, String) = call.body().deserialize().expect("a property");
        let value = match name.as_str() {
            "InhibitDelayMaxUSec" => Variant::from(42_000_000u64),
            _ => Variant::from(self.is_shutting_down),
        };
        self.connection.reply(&call.header(), &value).await.expect("a reply");
    }

    async fn send_lock(&self, call: &Message) -> UnixStream {
        let (what, _, _, mode): (String, String, String, String) = call.body().deserialize().expect("a lock");
        assert_eq!([what, mode], ["shutdown", "delay"]);
        let (kept, sent) = UnixStream::pair().expect("sockets");
        let sent = OwnedFd::from(std::os::fd::OwnedFd::from(sent.into_std().expect("a socket")));
        self.connection.reply(&call.header(), &sent).await.expect("a reply");
        kept
    }
}

async fn play_shutdown(bus: Address, requests: &DrainRequests) {
    // The first logind ends, so the second one starts after the agent.
    let mut first = FakeLogind::start(bus.clone()).await;
    first.next_lock().await;
    first.connection.close().await.expect("closed");
    let mut logind = FakeLogind::start(bus).await;
    let mut lock = logind.next_lock().await;

    logind.announce(true).await;
    let mut states = requests.subscribe();
    let state = loop {
        tokio::select! {
            newer = logind.next_lock() => lock = newer,
            state = states.wait_for(|state| state.shutdown.is_some()) => break state.expect("a state").clone(),
        }
    };
    assert_eq!(state.shutdown.map(|window| window.length.as_secs()), Some(42));
    lock.writable().await.and_then(|()| lock.try_write(b"?")).expect("the lock is held during the drain");

    requests.finish(&state, Ok(()));
    tokio::select! {
        _ = logind.next_lock() => panic!("a new lock during the shutdown"),
        read = lock.read_u8() => drop(read.expect_err("the lock is closed")),
    }

    logind.announce(false).await;
    logind.next_lock().await;
    assert!(!requests.is_shutting_down(), "a canceled shutdown ends the drain");
}

#[tokio::test]
async fn lock_is_held_until_the_node_is_drained_and_taken_again_after_a_cancel() {
    let dir = tempfile::tempdir().expect("a folder");
    let (_daemon, bus) = start_bus(dir.path()).await;
    let requests = DrainRequests::load(dir.path().join("drained"));
    let inhibitor = ShutdownInhibitor::new(requests.clone(), Clock::wall());
    tokio::select! {
        () = inhibitor.run(bus.clone()) => panic!("the inhibitor ended"),
        played = tokio::time::timeout(Duration::from_secs(60), play_shutdown(bus, &requests)) => played.expect("in time"),
    }
}
