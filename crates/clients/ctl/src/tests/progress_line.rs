//! The live progress line on a terminal: it changes in place and disappears at the end.

use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use indicatif::{ProgressDrawTarget, TermLike};
use tokio::time::timeout;
use xebec_client::Patch;
use xebec_json::{Value, json};

use super::test_cluster::TestCluster;
use super::{CapturedOutput, run_xctl_with_output};
use crate::output::Output;
use crate::selection::resource_arg;

/// A terminal with one line.
#[derive(Clone, Debug, Default)]
struct FakeTerminal(Arc<Mutex<ScreenState>>);

#[derive(Debug, Default)]
struct ScreenState {
    line: String,
    /// The line after each flush.
    frames: Vec<String>,
}

impl FakeTerminal {
    fn state(&self) -> MutexGuard<'_, ScreenState> {
        self.0.lock().expect("lock is not poisoned")
    }

    /// Waits until the terminal has shown this text.
    async fn wait_for_text(&self, text: &str) {
        while !self.state().frames.iter().any(|frame| frame.contains(text)) {
            tokio::task::yield_now().await;
        }
    }
}

impl TermLike for FakeTerminal {
    fn width(&self) -> u16 {
        200
    }

    fn move_cursor_up(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_down(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_right(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn move_cursor_left(&self, _: usize) -> io::Result<()> {
        Ok(())
    }

    fn write_line(&self, text: &str) -> io::Result<()> {
        self.write_str(text)
    }

    fn write_str(&self, text: &str) -> io::Result<()> {
        self.state().line.push_str(text);
        Ok(())
    }

    fn clear_line(&self) -> io::Result<()> {
        self.state().line.clear();
        Ok(())
    }

    fn flush(&self) -> io::Result<()> {
        let mut state = self.state();
        let frame = state.line.trim_end().to_owned();
        state.frames.push(frame);
        Ok(())
    }
}

async fn patch_status(cluster: &TestCluster, status: &Value) {
    let patch = Patch::Merge(json!({"status": status}));
    let row = resource_arg::resolve_kind("deployments").expect("known kind");
    cluster.client.patch_subresource(row, "default", "web", "status", &patch).await.expect("patch succeeds");
}

#[tokio::test]
async fn shows_rollout_progress_in_one_line() {
    let cluster = TestCluster::start().await;
    let sink = CapturedOutput::default();
    let screen = FakeTerminal::default();
    let drawn = screen.clone();
    let out = Output::captured(Box::new(sink.clone()), Box::new(sink.clone()))
        .with_screen(move || ProgressDrawTarget::term_like(Box::new(drawn.clone())));
    let following = run_xctl_with_output(out, &sink, cluster.client.clone(), "rollout status deploy/web");
    let rolling_out = async {
        screen.wait_for_text("Waiting for deployment spec update to be observed...").await;
        patch_status(&cluster, &json!({"observedGeneration": 1, "replicas": 2, "updatedReplicas": 1})).await;
        screen.wait_for_text("1 out of 2 new replicas have been updated...").await;
        patch_status(&cluster, &json!({"updatedReplicas": 2, "readyReplicas": 2, "availableReplicas": 2}))
            .await;
    };
    let both = async { tokio::join!(following, rolling_out) };
    let (output, ()) = timeout(Duration::from_secs(30), both).await.expect("finishes in time");
    assert_eq!(output, "deployment \"web\" successfully rolled out\n");
    let state = screen.state();
    let longest = state.frames.iter().map(|frame| frame.matches("Waiting").count()).max();
    assert_eq!((longest, state.line.as_str()), (Some(1), ""), "{:#?}", state.frames);
}
