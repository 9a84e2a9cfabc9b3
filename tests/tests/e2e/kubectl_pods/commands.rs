//! `kubectl exec`, `attach` and `run -i`, with and without a terminal, and `cp`, which runs `tar` through
//! `exec`.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::terminal::Terminal;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

const IMAGE: &str = "--image=xebec.local/busybox:1";

/// Runs kubectl and returns its stdout, stderr and exit code.
fn run_captured(kubectl: &Kubectl, args: &[&str], input: &str) -> (String, String, Option<i32>) {
    let output = kubectl.output(args, input).expect("kubectl starts");
    let [stdout, stderr] =
        [output.stdout, output.stderr].map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
    (stdout, stderr, output.status.code())
}

fn captured(stdout: &str, stderr: &str, code: i32) -> (String, String, Option<i32>) {
    (stdout.to_owned(), stderr.to_owned(), Some(code))
}

pub(crate) fn exec_returns_streams_and_exit_code(demo: &Demo) {
    let kubectl = demo.kubectl();
    let exec = |words: &[&str], input: &str| {
        run_captured(&kubectl, &[&["exec", "-i", "box", "-c", "server", "--"], words].concat(), input)
    };
    assert_eq!(
        exec(&["sh", "-c", "echo out; echo err >&2; exit 7"], ""),
        captured("out\n", "err\ncommand terminated with exit code 7\n", 7)
    );
    assert_eq!(exec(&["cat"], "to its end\n"), captured("to its end\n", "", 0));
    let large_input = "a line of some length\n".repeat(100_000);
    assert!(
        exec(&["cat"], &large_input) == captured(&large_input, "", 0),
        "two megabytes are echoed unchanged"
    );
    let defaulted = "Defaulted container \"server\" out of: server, echo\n";
    assert_eq!(run_captured(&kubectl, &["exec", "box", "--", "true"], ""), captured("", defaulted, 0));
}

pub(crate) fn exec_explains_why_it_cannot_run(demo: &Demo) {
    let kubectl = demo.kubectl();
    let exec_error = |pod: &str, container: &str| {
        kubectl.expect_failure(&["exec", pod, "-c", container, "--", "/nothere"])
    };
    assert_eq!(
        exec_error("box", "server"),
        "/nothere: no such file or directory\ncommand terminated with exit code 127"
    );
    assert_eq!(
        exec_error("box", "none"),
        "error: container none is not valid for pod box out of: server, echo"
    );
    assert_eq!(exec_error("none", "main"), "Error from server (NotFound): pods \"none\" not found");
    assert_eq!(
        exec_error("placeless", "main"),
        "error: unable to upgrade connection: pod \"placeless\" has no node yet: see `xctl describe pod placeless` for why"
    );
    eventually("the reason why a container does not run", TIMEOUT, || {
        let expected = "error: unable to upgrade connection: container not found (\"main\"), which is waiting to start: \
                      ErrImageNeverPull";
        let error = exec_error("nothing", "main");
        ensure!(error == expected, "{error}");
        Ok(())
    });
}

pub(crate) fn exec_terminal_passes_size_and_keys(demo: &Demo) {
    let kubectl = demo.kubectl();
    let command = kubectl.command(&["exec", "-it", "box", "-c", "server", "--", "sh"]);
    let mut terminal = Terminal::run(&command, 33, 101);
    terminal.wait_for_text("# ");
    // kubectl sends the size only after the command has started.
    terminal.type_text("until stty size | grep -q '33 101'; do :; done; echo first-$(stty size)-\n");
    terminal.wait_for_text("first-33 101-");
    terminal.resize(44, 120);
    terminal.type_text("until stty size | grep -q '44 120'; do :; done; echo then-$(stty size)-\n");
    terminal.wait_for_text("then-44 120-");
    // Ctrl-C must reach the remote command, not kubectl. Wait for output first: until the command runs,
    // the shell's line editor would consume the key.
    terminal.type_text("echo runs-$((6 * 6)); sleep 100000\n");
    terminal.wait_for_text("runs-36");
    terminal.type_text("\u{3}");
    terminal.type_text("echo after-$((6 * 7))\n");
    terminal.wait_for_text("after-42");
    terminal.type_text("exit 5\n");
    assert_eq!(terminal.wait_for_exit().code(), Some(5), "{}", terminal.screen());
    assert!(terminal.screen().contains("command terminated with exit code 5"), "{}", terminal.screen());
    assert!(terminal.has_original_settings());
}

pub(crate) fn attach_connects_stdin(demo: &Demo) {
    let kubectl = demo.kubectl();
    run_captured(&kubectl, &["attach", "-i", "box", "-c", "echo"], "kubectl\n");
    eventually("the container to log the input", TIMEOUT, || {
        let log = kubectl.run(&["logs", "box", "-c", "echo"])?;
        ensure!(log == "heard kubectl\n", "{log:?}");
        Ok(())
    });
}

pub(crate) fn attach_connects_a_terminal(demo: &Demo) {
    let kubectl = demo.kubectl();
    let command = kubectl.command(&["attach", "-it", "prompt"]);
    let mut terminal = Terminal::run(&command, 30, 90);
    terminal.wait_for_text("If you don't see a command prompt, try pressing enter.");
    terminal.type_text("until stty size | grep -q '30 90'; do :; done; echo have-$(stty size)-\n");
    terminal.wait_for_text("have-30 90-");
    terminal.type_text("exit 3\n");
    // The exit code goes to the pod's status, not to the attached client.
    assert_eq!(terminal.wait_for_exit().code(), Some(0), "{}", terminal.screen());
    let path = "jsonpath={.status.containerStatuses[0].state.terminated.exitCode}";
    eventually("the container's exit code", TIMEOUT, || {
        let code = kubectl.run(&["get", "pod", "prompt", "-o", path])?;
        ensure!(code == "3", "{code:?}");
        Ok(())
    });
}

pub(crate) fn run_attaches_and_returns_the_exit_code(demo: &Demo) {
    let kubectl = demo.kubectl();
    let run = |name: &str, line: &str| {
        let args = ["run", name, "-i", "--rm", "--quiet", "--restart=Never", IMAGE, "--", "-c", line];
        run_captured(&kubectl, &args, "by hand\n")
    };
    assert_eq!(run("once", "read line; echo got $line"), captured("got by hand\n", "", 0));
    let failed = "pod default/twice terminated (Error)\n";
    assert_eq!(run("twice", "read line; echo got $line; exit 3"), captured("got by hand\n", failed, 3));
}

pub(crate) fn files_are_copied_both_ways(demo: &Demo) {
    let kubectl = demo.kubectl();
    let from = demo.dir().join("cp-from");
    let back = demo.dir().join("cp-back");
    fs::create_dir_all(from.join("deep")).expect("the demo's directory is writable");
    let bytes: Vec<u8> = (0..3_000_000_u32).map(|number| (number % 251) as u8).collect();
    fs::write(from.join("many"), &bytes).expect("the write succeeds");
    fs::write(from.join("deep/run"), "#!/bin/sh\necho ran\n").expect("the write succeeds");
    fs::set_permissions(from.join("deep/run"), PermissionsExt::from_mode(0o755))
        .expect("the file is accessible");
    let from = from.display().to_string();
    let to = back.display().to_string();
    kubectl.run(&["cp", "-c", "server", &from, "default/box:/tmp/copy"]).expect("the copy succeeds");
    let ran = kubectl.run(&["exec", "box", "-c", "server", "--", "/tmp/copy/deep/run"]);
    assert_eq!(ran.expect("the copy is executable"), "ran\n");
    kubectl.run(&["cp", "-c", "server", "box:/tmp/copy", &to]).expect("the copy succeeds");
    assert!(
        fs::read(back.join("many")).expect("the file exists") == bytes,
        "the copy differs from the original"
    );
    assert_eq!(fs::read_to_string(back.join("deep/run")).expect("the file exists"), "#!/bin/sh\necho ran\n");
    for folder in [from, to] {
        fs::remove_dir_all(folder).expect("the file is accessible");
    }
}
