//! Joins the changes of a pass into messages of a bounded size.

use std::io;
use std::time::{Duration, Instant};

use prost::Message as _;
use xebec_node_rpc::v1::tree_change::Change;
use xebec_node_rpc::v1::{TreeChange, TreeChanges};

const BATCH_BYTES: usize = 256 << 10;
/// Also a pass without changes shows its progress, and notices that its receiver has left.
const MAX_SILENCE: Duration = Duration::from_millis(500);

pub(super) struct ChangeBatch<'a> {
    send: &'a mut dyn FnMut(TreeChanges) -> io::Result<()>,
    changes: Vec<TreeChange>,
    size_bytes: usize,
    visited_bytes: u64,
    sent_at: Instant,
}

impl<'a> ChangeBatch<'a> {
    pub(super) fn new(send: &'a mut dyn FnMut(TreeChanges) -> io::Result<()>) -> Self {
        Self { send, changes: Vec::new(), size_bytes: 0, visited_bytes: 0, sent_at: Instant::now() }
    }

    pub(super) fn push(&mut self, change: Change) -> io::Result<()> {
        let change = TreeChange { change: Some(change) };
        self.size_bytes += change.encoded_len();
        self.changes.push(change);
        self.send_if_due()
    }

    pub(super) fn count_visited(&mut self, bytes: u64) -> io::Result<()> {
        self.visited_bytes += bytes;
        self.send_if_due()
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.send(true)
    }

    fn send_if_due(&mut self) -> io::Result<()> {
        let is_due = self.size_bytes >= BATCH_BYTES || self.sent_at.elapsed() >= MAX_SILENCE;
        if is_due { self.send(false) } else { Ok(()) }
    }

    fn send(&mut self, ends_pass: bool) -> io::Result<()> {
        let changes = std::mem::take(&mut self.changes);
        self.size_bytes = 0;
        (self.send)(TreeChanges { changes, visited_bytes: self.visited_bytes, ends_pass })?;
        self.sent_at = Instant::now();
        Ok(())
    }
}
