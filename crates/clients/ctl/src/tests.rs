//! Runs command lines against a fake master or the real API server, and checks their output.

mod commands;
mod custom_kinds;
mod get_round_trip;
mod guestbook;
mod hidden_characters;
mod history;
mod manifest_sources;
mod masters;
mod progress_line;
mod shared_options;
mod streams;
mod test_cluster;

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;
use std::sync::{Arc, Mutex};

use expect_test::Expect;
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_client::fake::{FakeMaster, client_for};
use xebec_json::Value;

use crate::output::{Output, error_hints};
use crate::session::Session;
use crate::{error_exit_code, parse, print_parse_error};

#[derive(Clone, Default)]
pub(crate) struct CapturedOutput(Arc<Mutex<Vec<u8>>>);

impl CapturedOutput {
    /// The captured text, without colors.
    pub(crate) fn text(&self) -> String {
        let text =
            String::from_utf8(self.0.lock().expect("lock is not poisoned").clone()).expect("valid UTF-8");
        anstream::adapter::strip_str(&text).to_string()
    }
}

impl Write for CapturedOutput {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        self.0.lock().expect("lock is not poisoned").extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

/// Runs one command line. Returns its output, followed by its exit code.
async fn xctl(fake: &FakeMaster, words: &str) -> String {
    run_xctl(client_for(&[fake]), words).await
}

async fn run_xctl(client: Client, words: &str) -> String {
    run_xctl_into(&CapturedOutput::default(), client, words).await
}

async fn run_xctl_into(sink: &CapturedOutput, client: Client, words: &str) -> String {
    let out = Output::captured(Box::new(sink.clone()), Box::new(sink.clone()));
    run_xctl_with_output(out, sink, client, words).await
}

async fn run_xctl_with_output(mut out: Output, sink: &CapturedOutput, client: Client, words: &str) -> String {
    let words = std::iter::once("xctl").chain(words.split_whitespace()).map(OsString::from);
    let cli = parse(words).expect("valid command line");
    let session = test_session(client, cli.global.namespace.clone());
    let outcome = crate::commands::execute(&session, cli.command, &mut out).await;
    let code = outcome.unwrap_or_else(|error| {
        out.error(&error_hints::format_error(&error));
        ExitCode::FAILURE
    });
    let text = sink.text();
    if code == ExitCode::SUCCESS { text } else { format!("{text}[failed]\n") }
}

fn test_session(client: Client, namespace: Option<String>) -> Session {
    Session {
        client,
        namespace_is_forced: namespace.is_some(),
        namespace: namespace.unwrap_or_else(|| "default".to_owned()),
        custom_kinds: Default::default(),
        time_zone: || jiff::tz::TimeZone::UTC,
        // Five seconds after the time in the fixture of the fake API server.
        now: || xebec_apimachinery::time::parse("2026-11-24T10:00:05Z").map_or(0, |time| time.as_second()),
    }
}

#[test]
fn a_command_group_without_subcommand_prints_its_help() {
    for (words, about) in [
        ("xctl", "Controls a Xebec cluster"),
        ("xctl help", "Controls a Xebec cluster"),
        ("xctl rollout", "Watch, restart or undo a rollout"),
        ("xctl help rollout", "Watch, restart or undo a rollout"),
    ] {
        let sink = CapturedOutput::default();
        let mut out = Output::captured(Box::new(sink.clone()), Box::new(sink.clone()));
        let error = parse(words.split(' ').map(OsString::from)).err().expect("parsing stops for help");
        assert_eq!(print_parse_error(&error, &mut out), ExitCode::SUCCESS, "{words}");
        let text = sink.text();
        assert!(
            text.starts_with(about) && text.contains("Usage: ") && !text.contains("error"),
            "{words}: {text}"
        );
    }
}

#[test]
fn diff_has_separate_exit_codes_for_errors_and_differences() {
    let code = |words: &str| {
        error_exit_code(&parse(words.split(' ').map(OsString::from)).expect("valid command line").command)
    };
    assert_eq!((code("xctl diff -f web.yaml"), code("xctl get pods")), (2, 1));
}

async fn check(fake: &FakeMaster, words: &str, expected: Expect) {
    expected.assert_eq(&xctl(fake, words).await);
}

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("valid object")
}
