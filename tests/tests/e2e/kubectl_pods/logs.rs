//! `kubectl logs`: selecting lines, containers and the previous run, and following a log until the
//! container exits.

use std::process::Stdio;

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::waiting::eventually;

use super::TIMEOUT;

/// Waits until the container `main` of the pod `talker` has restarted and written its log.
fn wait_for_second_run(kubectl: &Kubectl) {
    eventually("the second run's log", TIMEOUT, || {
        let log = kubectl.run(&["logs", "talker", "-c", "main"])?;
        ensure!(log == "run 2\nline 2\n", "{log:?}");
        Ok(())
    });
}

pub(crate) fn flags_select_containers_runs_and_lines(demo: &Demo) {
    let kubectl = demo.kubectl();
    wait_for_second_run(&kubectl);
    let logs = |args: &[&str]| kubectl.run(&[&["logs"], args].concat());
    let assert_prints = |args: &[&str], expected: &str| {
        assert_eq!(logs(args).expect("the log is available"), expected, "{args:?}")
    };
    assert_prints(&["talker", "-c", "main", "--previous"], "run 1\n");
    assert_prints(&["talker"], "run 2\nline 2\n");
    assert_prints(&["talker", "-c", "side"], "beside\n");
    assert_prints(&["talker", "-c", "main", "--tail=1"], "line 2\n");
    assert_prints(&["talker", "-c", "main", "--tail=0"], "");
    assert_prints(&["talker", "-c", "main", "--limit-bytes=4"], "run ");
    assert_prints(&["talker", "-c", "main", "--since=1h"], "run 2\nline 2\n");
    assert_prints(&["talker", "-c", "main", "--since-time=2999-01-01T00:00:00Z"], "");
    for pods in [&["talker"][..], &["-l", "app=talker"]] {
        let log = logs(&[pods, &["--all-containers", "--prefix"]].concat()).expect("the log is available");
        let main = "[pod/talker/main] run 2\n[pod/talker/main] line 2\n";
        let side = "[pod/talker/side] beside\n";
        // kubectl iterates over a map of containers, so their order is arbitrary.
        assert!([format!("{main}{side}"), format!("{side}{main}")].contains(&log), "{pods:?}: {log:?}");
    }
    assert_prints(&["-l", "app=talker", "-c", "main", "--tail=1"], "line 2\n");
}

/// `--since-time` with a line's timestamp selects that line and all later ones.
pub(crate) fn timestamps_work_with_since_time(demo: &Demo) {
    let kubectl = demo.kubectl();
    wait_for_second_run(&kubectl);
    let log = kubectl.run(&["logs", "talker", "-c", "main", "--timestamps"]).expect("the log is available");
    let lines: Vec<(&str, &str)> = log.lines().filter_map(|line| line.split_once(' ')).collect();
    let [(first, "run 2"), (second, "line 2")] = lines[..] else { panic!("{log:?}") };
    assert!(first <= second && first.starts_with("20") && second.ends_with('Z'), "{log:?}");
    let since = format!("--since-time={second}");
    // kubectl sends whole seconds.
    let seconds =
        |time: &str| time.split_once('.').map_or(time.to_owned(), |(seconds, _)| seconds.to_owned());
    let expected = if seconds(first) == seconds(second) { "run 2\nline 2\n" } else { "line 2\n" };
    assert_eq!(
        kubectl.run(&["logs", "talker", "-c", "main", &since]).expect("the log is available"),
        expected
    );
}

pub(crate) fn missing_logs_are_explained(demo: &Demo) {
    let kubectl = demo.kubectl();
    wait_for_second_run(&kubectl);
    eventually("the missing image to be reported", TIMEOUT, || {
        let table = kubectl.run(&["get", "pod", "nothing"])?;
        ensure!(table.contains("ErrImageNeverPull"), "{table}");
        Ok(())
    });
    let logs_error = |args: &[&str]| kubectl.expect_failure(&[&["logs"], args].concat());
    assert_eq!(
        logs_error(&["talker", "-c", "none"]),
        "error: container none is not valid for pod talker out of: main, side"
    );
    assert_eq!(
        logs_error(&["talker", "-c", "side", "--previous"]),
        "Error from server (BadRequest): previous terminated container \"side\" in pod \"talker\" not found"
    );
    assert_eq!(
        logs_error(&["none"]),
        "error: error from server (NotFound): pods \"none\" not found in namespace \"default\""
    );
    assert_eq!(
        logs_error(&["nothing"]),
        "Error from server (BadRequest): container \"main\" in pod \"nothing\" is waiting to start: ErrImageNeverPull"
    );
}

pub(crate) fn followed_log_ends_with_its_container(demo: &Demo) {
    let kubectl = demo.kubectl();
    let follow =
        kubectl.command(&["logs", "-f", "short"]).stdin(Stdio::null()).spawn().expect("kubectl starts");
    let attached =
        kubectl.run_with_input(&["attach", "-i", "-q", "short"], "last\n").expect("the attach succeeds");
    assert_eq!(attached, "last\n");
    let output = follow.wait_with_output().expect("the process exits");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "first\nlast\n");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let error = kubectl.expect_failure(&["exec", "short", "--", "true"]);
    assert_eq!(error, "error: cannot exec into a container in a completed pod; current phase is Succeeded");
}
