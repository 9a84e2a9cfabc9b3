//! Attaching to the streams of running containers.

use xebec_runtime::{ExecEvent, ExecHandle, ExecInput, Runtime, TerminalSize};

use crate::test_node::{TestNode, eventually};

pub(super) async fn attach() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let script = "echo before; while read line; do echo \"$line\"; echo \"not $line\" >&2; \
                  test \"$line\" = end && exit 3; done";
    let mut spec = node.container("a-0", script);
    spec.stdin = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    eventually(async || (node.log("a-0") == "stdout F before\n").then_some(())).await;
    let mut first = node.runtime.attach("u1", "a-0", true).await.expect("attaches");
    let mut second = node.runtime.attach("u1", "a-0", false).await.expect("attaches");
    send(&first, "one\n").await;
    read_until(&mut first, "one\nnot one\n").await;
    read_until(&mut second, "one\nnot one\n").await;
    // Input of a client without stdin is ignored, and a disconnect does not affect other clients.
    send(&second, "end\n").await;
    drop(first);
    let mut third = node.runtime.attach("u1", "a-0", true).await.expect("attaches");
    send(&third, "end\n").await;
    read_until(&mut third, "end\nnot end\n").await;
    assert_eq!(read_exit_code(&mut third).await, Some(3));
    read_until(&mut second, "end\nnot end\n").await;
    assert_eq!(read_exit_code(&mut second).await, Some(3));
    assert_eq!(node.wait_for_exit("u1", "a-0").await.0, 3);
    let mut lines: Vec<String> = node.log("a-0").lines().map(str::to_owned).collect();
    lines.sort();
    let expected =
        ["stderr F not end", "stderr F not one", "stdout F before", "stdout F end", "stdout F one"];
    assert_eq!(lines, expected);
    let error = node.runtime.attach("u1", "a-0", false).await.expect_err("it has ended");
    assert_eq!(error.to_string(), "no running container \"a-0\" in pod u1");
    node.runtime.remove_sandbox("u1").await.expect("removes");
    assert_eq!(node.leaked_resources(), Vec::<String>::new());
}

pub(super) async fn attach_to_a_terminal() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    let mut spec = node.container("a-0", "exec sh");
    spec.tty = true;
    spec.stdin = true;
    spec.stdin_once = true;
    node.runtime.start_container("u1", spec).await.expect("starts");
    let mut handle = node.runtime.attach("u1", "a-0", true).await.expect("attaches");
    let size = TerminalSize { columns: 120, rows: 40 };
    handle.input.send(ExecInput::Resize(size)).await.expect("input is accepted");
    send(&handle, "while test \"$(stty size)\" != '40 120'; do :; done; echo si''zed\n").await;
    read_until(&mut handle, "sized").await;
    drop(handle);
    // A terminal stays open after a disconnect, even with `stdin_once`.
    let mut handle = node.runtime.attach("u1", "a-0", true).await.expect("attaches");
    send(&handle, "exit 7\n").await;
    assert_eq!(read_exit_code(&mut handle).await, Some(7));
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

pub(super) async fn stdin_once_closes_after_the_first_client() {
    let node = TestNode::new().await;
    node.runtime.run_sandbox(node.sandbox("u1")).await.expect("runs");
    for (id, once) in [("a-0", true), ("b-0", false)] {
        let mut spec = node.container(id, "cat; echo over");
        spec.stdin = true;
        spec.stdin_once = once;
        node.runtime.start_container("u1", spec).await.expect("starts");
        let mut handle = node.runtime.attach("u1", id, true).await.expect("attaches");
        send(&handle, "text\n").await;
        read_until(&mut handle, "text\n").await;
        handle.input.send(ExecInput::CloseStdin).await.expect("input is accepted");
        // Without `stdin_once`, closing stdin only detaches the client.
        let code = read_exit_code(&mut handle).await;
        assert_eq!(code, once.then_some(0), "{id}");
    }
    let mut again = node.runtime.attach("u1", "b-0", true).await.expect("attaches");
    send(&again, "more\n").await;
    read_until(&mut again, "more\n").await;
    node.runtime.remove_sandbox("u1").await.expect("removes");
}

async fn send(handle: &ExecHandle, text: &'static str) {
    handle.input.send(ExecInput::Stdin(text.into())).await.expect("input is accepted");
}

/// Reads until every line of `expected` has arrived, in any order, since stdout and stderr are not
/// synchronized.
async fn read_until(handle: &mut ExecHandle, expected: &str) {
    let mut text = String::new();
    while !expected.lines().all(|line| text.lines().any(|found| found.contains(line))) {
        match handle.output.recv().await {
            Some(ExecEvent::Stdout(bytes) | ExecEvent::Stderr(bytes)) => {
                text.push_str(&String::from_utf8_lossy(&bytes));
            }
            other => panic!("{other:?} after {text:?}"),
        }
    }
}

/// Reads to the end of the output. Returns the exit code, if there is one.
async fn read_exit_code(handle: &mut ExecHandle) -> Option<i32> {
    while let Some(event) = handle.output.recv().await {
        if let ExecEvent::Exit(code) = event {
            return Some(code);
        }
    }
    None
}
