//! Commands in containers, their streams, and idle shims.

use std::fs;
use std::time::Duration;

use xebec_runtime::{ExecEvent, ExecInput, ExecOptions, Runtime, TerminalSize};

use crate::test_node::{TestNode, eventually};

pub(super) async fn exec() {
    let node = &TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut spec = node.container("a-0", "exec sleep 1000");
    spec.env = vec![("COLOUR".into(), "blue".into())];
    spec.working_dir = Some("/made/for/it".into());
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.exec("u1", "a-0", "echo $COLOUR; pwd; exit 4").await, (4, "blue\n/made/for/it\n".into()));
    assert_eq!(node.exec("u1", "a-0", "grep -c . /proc/1/cmdline; cat /proc/1/comm").await.1, "1\nsleep\n");
    let flood = "cat /dev/zero & cat /dev/zero & exit 3";
    assert_eq!(node.exec("u1", "a-0", flood).await.0, 3, "children that go on writing do not hold the shim");
    let command = vec!["/nothere".into()];
    let outcome = node
        .runtime
        .exec_sync("u1", "a-0", command, Duration::from_secs(5))
        .await
        .expect("exec_sync succeeds");
    assert_eq!(outcome.exit_code, 127);
    assert_eq!(String::from_utf8_lossy(&outcome.output), "/nothere: no such file or directory\n");

    let slow = vec!["sleep".into(), "1000".into()];
    let error =
        node.runtime.exec_sync("u1", "a-0", slow, Duration::from_millis(200)).await.expect_err("times out");
    assert_eq!(error.to_string(), "command timed out after 200 ms");
    // The command is killed: only the container's own sleep is left.
    eventually(async || {
        let (_, text) = node.exec("u1", "a-0", "grep -l sleep /proc/[0-9]*/comm").await;
        (text.lines().count() == 1).then_some(())
    })
    .await;
    let error = node.runtime.exec_sync("u1", "b-0", vec!["true".into()], Duration::from_secs(5)).await;
    assert_eq!(error.expect_err("no container").to_string(), "no running container \"b-0\" in pod u1");
    // Concurrent commands must not delete each other's sockets.
    let concurrent = (0..24).map(|number| async move {
        let command = vec!["sh".into(), "-c".into(), format!("echo {number}")];
        let outcome = node.runtime.exec_sync("u1", "a-0", command, Duration::from_secs(20)).await;
        outcome.map(|outcome| (outcome.exit_code, String::from_utf8_lossy(&outcome.output).into_owned()))
    });
    for (number, outcome) in futures::future::join_all(concurrent).await.into_iter().enumerate() {
        assert_eq!(outcome.expect("concurrent command runs"), (0, format!("{number}\n")));
    }
    let leftovers = fs::read_dir(node.dir.join("run/u1/lc/a-0")).expect("reads").flatten();
    assert_eq!(
        leftovers.filter(|entry| entry.file_name().to_string_lossy().starts_with("tenant")).count(),
        0
    );
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn exec_streams() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.runtime.start_container("u1", node.container("a-0", "exec sleep 1000")).await.expect("starts");
    let options = ExecOptions { stdin: true, ..ExecOptions::default() };
    let mut handle = node.runtime.exec("u1", "a-0", vec!["cat".into()], options).await.expect("runs");
    let chunk = bytes::Bytes::from(vec![b'x'; 300_000]);
    handle.input.send(ExecInput::Stdin(chunk)).await.expect("input is accepted");
    handle.input.send(ExecInput::CloseStdin).await.expect("input is accepted");
    let mut bytes = 0;
    let mut code = None;
    while let Some(event) = handle.output.recv().await {
        match event {
            ExecEvent::Stdout(chunk) => bytes += chunk.len(),
            ExecEvent::Stderr(chunk) => panic!("{chunk:?}"),
            ExecEvent::Exit(exit) => code = Some(exit),
        }
    }
    assert_eq!((bytes, code), (300_000, Some(0)));

    let size = Some(TerminalSize { columns: 100, rows: 30 });
    let options = ExecOptions { stdin: true, tty: true, size };
    let mut handle = node.runtime.exec("u1", "a-0", vec!["sh".into()], options).await.expect("runs");
    let line = "test -t 0 && test -t 1 && echo is''atty $(stty size)\n";
    handle.input.send(ExecInput::Stdin(line.into())).await.expect("input is accepted");
    let mut text = String::new();
    let mut code = None;
    let mut resized = false;
    while let Some(event) = handle.output.recv().await {
        match event {
            ExecEvent::Stdout(chunk) => text.push_str(&String::from_utf8_lossy(&chunk)),
            ExecEvent::Stderr(chunk) => panic!("{chunk:?}"),
            ExecEvent::Exit(exit) => code = Some(exit),
        }
        if !resized && text.contains("isatty 30 100") {
            let larger = TerminalSize { columns: 101, rows: 31 };
            handle.input.send(ExecInput::Resize(larger)).await.expect("input is accepted");
            let line = "while test \"$(stty size)\" != '31 101'; do :; done; exit 5\n";
            handle.input.send(ExecInput::Stdin(line.into())).await.expect("input is accepted");
            resized = true;
        }
    }
    assert_eq!((resized, code), (true, Some(5)), "{text:?}");
    let mut spec = node.container("t-0", "test -t 1 && echo terminal");
    spec.tty = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    assert_eq!(node.wait_for_exit("u1", "t-0").await.0, 0);
    assert_eq!(node.log("t-0"), "stdout F terminal\n");
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

pub(super) async fn an_idle_shim_sleeps() {
    let node = TestNode::new().await;
    let shim = node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs").pid;
    // Every kind of descriptor that could be ready forever: closed streams, terminals, stdin, closed
    // connections.
    let mut spec = node.container("a-0", "exec sleep 1000 >&- 2>&-");
    spec.stdin = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    let mut spec = node.container("b-0", "exec sleep 1000");
    spec.tty = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    let options = ExecOptions { stdin: true, tty: true, size: None };
    let command = vec!["sleep".into(), "1000".into()];
    let held = node.runtime.exec("u1", "a-0", command.clone(), options.clone()).await.expect("runs");
    drop(node.runtime.exec("u1", "a-0", command, options).await.expect("runs"));
    node.exec("u1", "a-0", "true").await;
    let activity = || {
        let status = fs::read_to_string(format!("/proc/{shim}/status")).expect("reads");
        let line = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"));
        let ticks = fs::read_to_string(format!("/proc/{shim}/stat")).expect("reads");
        let used: u64 =
            ticks.split(' ').skip(13).take(2).map(|it| it.parse::<u64>().expect("a number")).sum();
        (line.map(str::to_owned), used)
    };
    // After pending work, the shim neither wakes up nor uses CPU time.
    eventually(async || {
        let before = activity();
        tokio::time::sleep(Duration::from_millis(200)).await;
        (activity() == before).then_some(())
    })
    .await;
    drop(held);
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn exec_streams_are_full_duplex() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    node.runtime.start_container("u1", node.container("a-0", "exec sleep 1000")).await.expect("starts");
    let options = ExecOptions { stdin: true, ..ExecOptions::default() };
    let handle = node.runtime.exec("u1", "a-0", vec!["cat".into()], options).await.expect("runs");
    // More than every buffer on the way, so that each side waits for the other.
    let chunk = bytes::Bytes::from(vec![b'x'; 64 << 10]);
    let count = 128;
    let input = handle.input;
    let mut output = handle.output;
    let feeding = tokio::spawn(async move {
        for _ in 0..count {
            input.send(ExecInput::Stdin(chunk.clone())).await.expect("input is accepted");
        }
    });
    let mut bytes = 0;
    while let Some(ExecEvent::Stdout(chunk)) = output.recv().await {
        bytes += chunk.len();
    }
    feeding.await.expect("fed");
    assert_eq!(bytes, count * (64 << 10));
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

pub(super) async fn disconnect_kills_the_command() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    // A shell as PID 1 reaps the orphans of killed commands.
    let mut spec = node.container("a-0", "cat; true");
    spec.stdin = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    for tty in [true, false] {
        // Jobs of a shell are process groups of their own.
        let command =
            ["sh", "-mc", "/bin/sleep 1001 & /bin/sleep 1002 & echo up; /bin/sleep 1003"].map(String::from);
        let options = ExecOptions { stdin: true, tty, size: None };
        let mut handle = node.runtime.exec("u1", "a-0", command.into(), options).await.expect("runs");
        // Without a terminal the shell may print a warning first.
        let is_up = |event: &ExecEvent| matches!(event, ExecEvent::Stdout(text) if text.windows(2).any(|pair| pair == b"up"));
        while !is_up(&handle.output.recv().await.expect("the command prints `up`")) {}
        eventually(async || (count_sleep_processes(&node).await == 3).then_some(())).await;
        drop(handle);
        eventually(async || (count_sleep_processes(&node).await == 0).then_some(())).await;
    }
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

async fn count_sleep_processes(node: &TestNode) -> usize {
    node.exec("u1", "a-0", "grep -l sleep /proc/[0-9]*/comm").await.1.lines().count()
}
