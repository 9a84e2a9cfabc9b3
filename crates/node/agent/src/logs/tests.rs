//! Tests of reading logs, with real files.

use super::*;

use std::io::Write;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

const LOG: &str = "2026-01-01T00:00:01.0Z stdout F one\n2026-01-01T00:00:02.0Z stderr P tw\n\
                   2026-01-01T00:00:02.0Z stderr F o\n2026-01-01T00:00:03.0Z stdout F three\nhalf a li";

async fn read_all(options: LogOptions) -> String {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("0.log");
    std::fs::write(&path, LOG).expect("written");
    read_log(path, options).await
}

async fn read_log(path: PathBuf, options: LogOptions) -> String {
    let (sender, mut receiver) = mpsc::channel(16);
    stream_log(path, options, sender, || true).await;
    let mut collected = Vec::new();
    while let Some(part) = receiver.recv().await {
        collected.extend(part);
    }
    String::from_utf8(collected).expect("text")
}

#[test]
fn log_tail_is_limited_in_lines_and_bytes() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("0.log");
    assert_eq!(read_tail(&path, 1000, 9, 99), "", "the log does not exist");
    std::fs::write(&path, LOG).expect("written");
    assert_eq!(read_tail(&path, 1000, 9, 99), "one\ntwo\nthree\n");
    assert_eq!(read_tail(&path, 1000, 1, 99), "three\n");
    assert_eq!(read_tail(&path, 1000, 9, 4), "ree\n");
}

#[tokio::test]
async fn log_options_select_the_text() {
    assert_eq!(read_all(LogOptions::default()).await, "one\ntwo\nthree\n");
    assert_eq!(read_all(LogOptions { tail: Some(1), ..LogOptions::default() }).await, "three\n");
    assert_eq!(read_all(LogOptions { tail: Some(0), ..LogOptions::default() }).await, "");
    assert_eq!(read_all(LogOptions { tail: Some(9), ..LogOptions::default() }).await, "one\ntwo\nthree\n");
    let since = Some("2026-01-01T00:00:03Z".parse().expect("a time"));
    assert_eq!(read_all(LogOptions { since, ..LogOptions::default() }).await, "three\n");
    assert_eq!(read_all(LogOptions { limit_bytes: Some(5), ..LogOptions::default() }).await, "one\nt");
    let stamped = read_all(LogOptions { timestamps: true, tail: Some(1), ..LogOptions::default() }).await;
    assert_eq!(stamped, "2026-01-01T00:00:03.0Z three\n");
    let stamped = read_all(LogOptions { timestamps: true, ..LogOptions::default() }).await;
    let expected = "2026-01-01T00:00:01.0Z one\n2026-01-01T00:00:02.0Z two\n2026-01-01T00:00:03.0Z three\n";
    assert_eq!(stamped, expected, "a split line has one timestamp");
    assert_eq!(read_all(LogOptions { follow: true, ..LogOptions::default() }).await, "one\ntwo\nthree\n");
}

/// Writes a record as the shim does. Returns the text for the user.
fn write(log: &mut File, text: &str) -> String {
    writeln!(log, "2026-01-01T00:00:01.0Z stdout F {text}").expect("written");
    format!("{text}\n")
}

/// Rotates a log of three files as the shim does. Returns the new file.
fn rotate(path: &Path) -> File {
    let [first, second] = ["log.1", "log.2"].map(|extension| path.with_extension(extension));
    if first.exists() {
        std::fs::rename(&first, second).expect("rotated");
    }
    std::fs::rename(path, first).expect("rotated");
    File::create(path).expect("created")
}

#[tokio::test]
async fn log_options_span_the_rotated_files() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("0.log");
    for (name, seconds) in [("0.log.2", [1, 2]), ("0.log.1", [3, 4]), ("0.log", [5, 6])] {
        let records = seconds.map(|second| format!("1970-01-01T00:00:0{second}.0Z stdout F {second}\n"));
        std::fs::write(dir.path().join(name), records.concat()).expect("written");
    }
    let read = async |tail, since: Option<i64>| {
        let since = since.map(|second| Timestamp::from_second(second).expect("a time"));
        read_log(path.clone(), LogOptions { tail, since, ..LogOptions::default() }).await.replace('\n', "")
    };
    assert_eq!(read(None, None).await, "123456");
    for count in 0..=7 {
        assert_eq!(read(Some(count), None).await, "123456"[6 - count.min(6)..]);
        assert_eq!(read(None, Some(count as i64 + 1)).await, "123456"[count.min(6)..]);
    }
    assert_eq!(read(Some(5), Some(4)).await, "456");
    assert_eq!(read(Some(3), Some(2)).await, "456");
    assert_eq!(read_tail(&path, 1000, 1, 99), "6\n");
}

#[tokio::test(start_paused = true)]
async fn followed_log_survives_rotation() {
    let dir = tempfile::tempdir().expect("a folder");
    let path = dir.path().join("3.log");
    let (sender, mut receiver) = mpsc::channel(1);
    let has_ended = Arc::new(AtomicBool::new(false));
    let mut log = File::create(&path).expect("created");
    let ended_flag = has_ended.clone();
    let followed = path.clone();
    let options = LogOptions { follow: true, ..LogOptions::default() };
    let task = tokio::spawn(stream_log(followed, options, sender, move || ended_flag.load(Ordering::SeqCst)));
    let mut found = Vec::new();
    let mut until = async |expected: &str| {
        while found.len() < expected.len() {
            found.extend(receiver.recv().await.expect("more"));
        }
        assert_eq!(String::from_utf8_lossy(&found), expected);
    };
    let mut expected = String::new();
    for number in 0..3 {
        expected.push_str(&write(&mut log, &format!("read {number}")));
        until(&expected).await;
        // The reader has not seen this line when the log is rotated.
        expected.push_str(&write(&mut log, &format!("late {number}")));
        log = rotate(&path);
        // Nor does it see this file before the next rotation.
        expected.push_str(&write(&mut log, &format!("between {number}")));
        log = rotate(&path);
        expected.push_str(&write(&mut log, &format!("new {number}")));
        until(&expected).await;
    }
    has_ended.store(true, Ordering::SeqCst);
    assert_eq!(receiver.recv().await, None);
    task.await.expect("it ends");
    assert_eq!(find_run_log(dir.path(), false), Some(path));
}

#[test]
fn rotated_files_are_not_runs() {
    assert_eq!(parse_attempt(Path::new("/logs/12.log")), Some(12));
    assert_eq!(parse_attempt(Path::new("/logs/12.log.1")), None);
}
