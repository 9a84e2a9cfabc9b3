//! `xctl exec`, `attach`, `logs -f`, `cp`, `run` and `port-forward` on the demo cluster. Streams must
//! work through every master, although at most one holds the session of the pod's node.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use xebec_json::{Value, json};
use xebec_model::pod;
use xebec_tests::curl::curl_with_timeout;
use xebec_tests::demo::Demo;
use xebec_tests::port_forward::PortForward;
use xebec_tests::suite::SharedCluster as _;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;
use xebec_tests::{programs, suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(60);
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(120);
/// The size of the file that is downloaded by port-forward and uploaded by exec.
const LARGE_FILE_BYTES: usize = 100 << 20;

const PODS: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: box, namespace: default}
spec:
  terminationGracePeriodSeconds: 1
  containers:
    - name: server
      image: xebec.local/busybox:1
      args: ["-c", "dd if=/dev/urandom of=/www/many bs=1M count=100 2>/dev/null && md5sum </www/many >/www/sum && exec httpd -f -p 127.0.0.1:8080 -h /www"]
      ports: [{name: web, containerPort: 8080}]
    - name: echo
      image: xebec.local/busybox:1
      args: ["-c", "while read line; do echo heard $line; done; sleep 100000"]
      stdin: true
---
apiVersion: v1
kind: Pod
metadata: {name: short, namespace: default}
spec:
  restartPolicy: Never
  containers:
    - name: short
      image: xebec.local/busybox:1
      args: ["-c", "echo first; read line; echo $line"]
      stdin: true
      stdinOnce: true
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            exec_works_through_every_master,
            port_forward_works_through_every_master,
            exec_passes_the_terminal_size_and_restores_the_terminal,
            killing_the_client_ends_its_command,
            large_transfers_arrive_intact,
            attach_connects_stdin_and_stdout,
            followed_log_ends_with_its_pod,
            files_are_copied_both_ways,
            run_attaches_and_returns_the_exit_code,
            pods_with_stdin_can_be_deleted
        ],
    )
}

fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    demo.apply(PODS);
    for pod in ["box", "short"] {
        eventually("the pod to run", TIMEOUT, || check_running(&demo, pod));
    }
    Some(demo)
}

fn check_running(demo: &Demo, pod: &str) -> Result<()> {
    let pod = demo.api().get(pod::KIND, "default", pod)?;
    let statuses = pod["status"]["containerStatuses"].as_array().context("no statuses yet")?;
    ensure!(statuses.iter().all(|status| status["state"]["running"].is_object()), "{statuses:?}");
    Ok(())
}

/// Returns one client per master, each with a kubeconfig that lists only that master.
fn client_per_master(demo: &Demo) -> Vec<Xctl> {
    let text = fs::read_to_string(demo.kubeconfig()).expect("the file is readable");
    let mut config: Value = serde_json::from_str(&text).expect("the JSON is valid");
    let cluster = config["clusters"][0]["cluster"].take();
    let others = cluster["extensions"][0]["extension"]["servers"]
        .as_array()
        .expect("the kubeconfig lists more masters")
        .clone();
    let servers: Vec<Value> = [cluster["server"].clone()].into_iter().chain(others).collect();
    assert_eq!(servers.len(), 3, "{servers:?}");
    let client = |(number, server): (usize, Value)| {
        let authority = &cluster["certificate-authority-data"];
        config["clusters"][0]["cluster"] = json!({"server": server, "certificate-authority-data": authority});
        let path: PathBuf = demo.dir().join(format!("m{number}.kubeconfig"));
        fs::write(&path, config.to_string()).expect("the demo's directory is writable");
        Xctl::new(&path)
    };
    servers.into_iter().enumerate().map(client).collect()
}

fn exec_works_through_every_master(demo: &Demo) {
    for xctl in client_per_master(demo) {
        assert_exec_results(&xctl);
    }
}

fn assert_exec_results(xctl: &Xctl) {
    let exec = |words: &[&str]| {
        xctl.output(&[&["exec", "box", "-c", "server", "--"], words].concat()).expect("xctl starts")
    };
    let output = exec(&["sh", "-c", "echo out; echo err >&2; exit 7"]);
    let texts =
        [output.stdout, output.stderr].map(|text| String::from_utf8(text).expect("the output is UTF-8"));
    assert_eq!((texts, output.status.code()), (["out\n".into(), "err\n".into()], Some(7)));
    let missing = exec(&["/nothere"]);
    assert_eq!(missing.status.code(), Some(127));
    assert_eq!(String::from_utf8_lossy(&missing.stderr), "/nothere: no such file or directory\n");
    let error = xctl.expect_failure(&["exec", "box", "-c", "none", "--", "true"]);
    assert_eq!(error, "error: pod box has no container \"none\": it has server, echo");
}

fn port_forward_works_through_every_master(demo: &Demo) {
    for xctl in client_per_master(demo) {
        assert_port_forwarding(demo, &xctl);
    }
}

fn assert_port_forwarding(demo: &Demo, xctl: &Xctl) {
    let forward = port_forward(xctl, &["service/guestbook", ":http"]);
    let forward = forward.unwrap_or_else(|error| panic!("{error:#}\n{}", demo.logs()));
    let url = format!("http://127.0.0.1:{}/entries", forward.port());
    eventually("the guestbook's answer", TIMEOUT, || curl_with_timeout(DOWNLOAD_TIMEOUT, &[&url]));
    let redis = port_forward(xctl, &["deployment/redis", ":6379"]).expect("port-forward starts");
    let mut stream = TcpStream::connect(("127.0.0.1", redis.port())).expect("the connection opens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("the timeout is set");
    stream.write_all(b"PING\r\n").expect("the write succeeds");
    let mut answer = [0; 5];
    stream.read_exact(&mut answer).expect("the request succeeds");
    // Redis answers NOAUTH if it has a password.
    assert!([*b"+PONG", *b"-NOAU"].contains(&answer), "{:?}", String::from_utf8_lossy(&answer));
}

fn exec_passes_the_terminal_size_and_restores_the_terminal(demo: &Demo) {
    // up.sh creates this symlink next to the binary.
    let xctl = programs::xebec().with_file_name("xctl");
    let xctl = format!("{} --kubeconfig {}", xctl.display(), demo.kubeconfig().display());
    let exec = format!("{xctl} exec -it box -c server -- sh -c 'test -t 0 && stty size; exit 5'");
    let script = format!("stty rows 33 cols 101; {exec}; echo code=$?; stty -a");
    let output = Command::new("script").args(["-qec", &script, "/dev/null"]).stdin(Stdio::null()).output();
    let text = String::from_utf8_lossy(&output.expect("script (packages: bsdutils)").stdout).into_owned();
    assert!(text.contains("33 101") && text.contains("code=5"), "{text}");
    let after = text.rsplit("code=").next().expect("stty prints the settings");
    assert!(after.contains(" icanon") && after.contains(" echo"), "the terminal is restored: {after}");
}

fn killing_the_client_ends_its_command(demo: &Demo) {
    let mut client =
        xctl(demo, &["exec", "-i", "box", "-c", "server", "--", "/bin/sh", "-c", "/bin/sleep 4321; true"])
            .stdin(Stdio::piped())
            .spawn()
            .expect("xctl starts");
    let is_running = || command_lines().iter().any(|line| line == "/bin/sleep 4321");
    eventually("the command to start", TIMEOUT, || {
        ensure!(is_running(), "the command is not running");
        Ok(())
    });
    client.kill().expect("the process is running");
    client.wait().expect("the process exits");
    eventually("the command to be killed", TIMEOUT, || {
        ensure!(!is_running(), "{:?}", command_lines());
        Ok(())
    });
}

fn large_transfers_arrive_intact(demo: &Demo) {
    let exec = |words: &[&str]| demo.xctl(&[&["exec", "box", "-c", "server", "--"], words].concat());
    let sum = eventually("the file", TIMEOUT, || {
        let sum = exec(&["cat", "/www/sum"])?;
        ensure!(sum.ends_with("  -\n"), "{sum:?}");
        Ok(sum)
    });
    let forward =
        port_forward(&Xctl::new(&demo.kubeconfig()), &["box", ":web"]).expect("port-forward starts");
    let download = demo.dir().join("many");
    let url = format!("http://127.0.0.1:{}/many", forward.port());
    curl_with_timeout(DOWNLOAD_TIMEOUT, &["-o", &download.display().to_string(), &url])
        .unwrap_or_else(|error| panic!("{error:#}\n{}", demo.logs()));
    assert_eq!(fs::metadata(&download).expect("the file exists").len(), LARGE_FILE_BYTES as u64);
    let mut client = xctl(demo, &["exec", "-i", "box", "-c", "server", "--", "md5sum"]);
    let sent = client.stdin(File::open(&download).expect("the file exists")).output().expect("xctl starts");
    assert_eq!(String::from_utf8_lossy(&sent.stdout), sum, "the checksum survives the round trip");
    fs::remove_file(download).expect("the file is accessible");
}

fn attach_connects_stdin_and_stdout(demo: &Demo) {
    let mut client = xctl(demo, &["attach", "-i", "box", "-c", "echo"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("xctl starts");
    client.stdin.as_mut().expect("the stream is piped").write_all(b"me\n").expect("the write succeeds");
    eventually("the container to log the input", TIMEOUT, || {
        let log = demo.xctl(&["logs", "box", "-c", "echo"])?;
        ensure!(log == "heard me\n", "{log:?}");
        Ok(())
    });
    // Closing stdin ends only this client. The container's stdin stays open for later clients.
    drop(client.stdin.take());
    let output = client.wait_with_output().expect("the process exits");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "heard me\n");
}

fn followed_log_ends_with_its_pod(demo: &Demo) {
    let follow = xctl(demo, &["logs", "-f", "short"]).stdout(Stdio::piped()).spawn().expect("xctl starts");
    let attached =
        xctl(demo, &["attach", "-i", "short"]).stdin(stdin_with("last\n")).output().expect("xctl starts");
    assert_eq!(String::from_utf8_lossy(&attached.stdout), "last\n");
    let output = follow.wait_with_output().expect("the process exits");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "first\nlast\n");
    assert!(output.status.success());
}

fn files_are_copied_both_ways(demo: &Demo) {
    let from = demo.dir().join("site");
    let back = demo.dir().join("back");
    let bytes: Vec<u8> = (0..3_000_000_u32).map(|number| (number % 251) as u8).collect();
    fs::create_dir_all(from.join("deep")).expect("the demo's directory is writable");
    fs::write(from.join("many"), &bytes).expect("the write succeeds");
    fs::write(from.join("deep/run"), "#!/bin/sh\necho ran\n").expect("the write succeeds");
    fs::set_permissions(from.join("deep/run"), PermissionsExt::from_mode(0o755))
        .expect("the file is accessible");
    let cp = |from: &str, to: &str| demo.xctl(&["cp", "-c", "server", from, to]);
    let source = from.display().to_string();
    let destination = back.display().to_string();
    cp(&source, "default/box:/tmp/copy").expect("the copy succeeds");
    // The destination now exists, so the directory is copied into it.
    cp(&source, "box:/tmp/copy").expect("the copy succeeds");
    let ran = demo.xctl(&["exec", "box", "-c", "server", "--", "/tmp/copy/site/deep/run"]);
    assert_eq!(ran.expect("the copy is executable"), "ran\n");
    cp("box:/tmp/copy", &destination).expect("the copy succeeds");
    for copy in [back.join("many"), back.join("site/many")] {
        assert!(fs::read(&copy).expect("the file exists") == bytes, "{}", copy.display());
    }
    let mode = fs::metadata(back.join("deep/run")).expect("the file exists").permissions().mode();
    assert_eq!(mode & 0o777, 0o755);
    cp("box:/tmp/copy/deep/run", &demo.dir().join("one").display().to_string()).expect("the copy succeeds");
    assert_eq!(fs::read_to_string(demo.dir().join("one")).expect("the file exists"), "#!/bin/sh\necho ran\n");
    let cp_error = |from: &str, to: &str| {
        Xctl::new(&demo.kubeconfig()).expect_failure(&["cp", "-c", "server", from, to])
    };
    let missing = cp_error("box:/tmp/none", &destination);
    assert!(missing.starts_with("error: tar in pod box exited with code 1: tar: /tmp/none: "), "{missing}");
    let missing_destination = cp_error(&source, "box:/none/where/to");
    assert!(
        missing_destination
            .starts_with("error: tar in pod box exited with code 1: tar: can't change directory"),
        "{missing_destination}"
    );
    let missing_source = cp_error("./none", "box:/tmp");
    assert!(missing_source.starts_with("error: cannot copy ./none"), "{missing_source}");
    for folder in [from, back] {
        fs::remove_dir_all(folder).expect("the file is accessible");
    }
}

fn run_attaches_and_returns_the_exit_code(demo: &Demo) {
    let run = |name: &str, line: &str| {
        let args =
            ["run", name, "-i", "--rm", "--restart", "Never", "--image", "xebec.local/busybox:1", "--"];
        let mut client = xctl(demo, &[&args[..], &["-c", line]].concat());
        let output = client.stdin(stdin_with("by hand\n")).output().expect("xctl starts");
        let texts = [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
        (texts, output.status.code())
    };
    let deleted = |name: &str| format!("pod \"{name}\" deleted from default namespace\n");
    let expected = (["got by hand\n".to_owned(), deleted("once")], Some(0));
    assert_eq!(run("once", "read line; echo got $line"), expected);
    let expected = (["got by hand\n".to_owned(), deleted("twice")], Some(3));
    assert_eq!(run("twice", "read line; echo got $line; exit 3"), expected);
}

fn pods_with_stdin_can_be_deleted(demo: &Demo) {
    demo.xctl(&["delete", "pod", "box", "short"]).expect("the delete succeeds");
}

fn xctl(demo: &Demo, words: &[&str]) -> Command {
    Xctl::new(&demo.kubeconfig()).command(words)
}

fn port_forward(xctl: &Xctl, words: &[&str]) -> Result<PortForward> {
    PortForward::open(xctl.command(&[&["port-forward"], words].concat()))
}

/// Returns a pipe that yields `text` and then EOF.
fn stdin_with(text: &str) -> Stdio {
    let (reader, mut writer) = std::io::pipe().expect("the pipe is created");
    writer.write_all(text.as_bytes()).expect("the write succeeds");
    reader.into()
}

/// The command lines of this machine, hosts and pods included.
fn command_lines() -> Vec<String> {
    let all = fs::read_dir("/proc").expect("/proc is readable").filter_map(Result::ok);
    let lines = all.filter_map(|entry| fs::read(entry.path().join("cmdline")).ok());
    lines.map(|line| String::from_utf8_lossy(&line).trim_end_matches('\0').replace('\0', " ")).collect()
}
