//! Copies pushed archives from node to node, until each ready node has those whose records select it. See
//! [`xebec_model::image_push`].
//!
//! The leader stores nothing. It asks a node for its archives when the node or the records have changed.

mod node_archives;

use std::collections::BTreeMap;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use rand::seq::SliceRandom as _;
use tokio::time::{Instant, sleep};
use tonic::{Code, Status};
use xebec_apimachinery::backoff::Backoff;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_apiserver::store::decode_entry;
use xebec_controllers::{EventRecord, EventType};
use xebec_model::condition;
use xebec_model::image_push::{ImagePush, NAME_PREFIX, NAMESPACE};
use xebec_rpc::v1::ArchiveId;
use xebec_state::Key;

use self::node_archives::{NodeArchives, archive_id};
use crate::leader::LeaderTerm;

const COMPONENT: &str = "image-copies";
/// The pause after each look at the state, so that other writes rarely wake this loop.
const PAUSE: Duration = Duration::from_secs(2);
const BACKOFF: Backoff = Backoff::new(PAUSE, Duration::from_secs(1800));
const PARALLEL_NODES: usize = 4;
/// How many nodes may fail to give an archive in one attempt.
const MAX_SOURCES: usize = 3;

/// Runs until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let mut revisions = term.context.revisions.clone();
    let mut copier =
        ImageCopier { term: &term, pushes: Vec::new(), pushes_changed_at: 0, nodes: BTreeMap::new() };
    loop {
        copier.follow_state();
        Box::pin(copier.visit_due_nodes()).await;
        sleep(PAUSE).await;
        let is_settled = copier.nodes.values().all(|node| node.due_at.is_none());
        if is_settled && revisions.changed().await.is_err() {
            return;
        }
    }
}

struct ImageCopier<'a> {
    term: &'a LeaderTerm,
    /// The newest first, so that a node never runs an image that a later push replaces.
    pushes: Vec<ImagePush>,
    /// The last change of any ConfigMap before `pushes` was read.
    pushes_changed_at: u64,
    /// By name. Empty until there is a push.
    nodes: BTreeMap<String, NodeProgress>,
}

#[derive(Default)]
struct NodeProgress {
    /// Of the Node, when `goal` was found.
    revision: u64,
    /// `None` while the node is not ready.
    goal: Option<NodeGoal>,
    archives: Vec<ArchiveId>,
    due_at: Option<Instant>,
    failures: u32,
}

#[derive(PartialEq)]
struct NodeGoal {
    uid: String,
    push_numbers: Vec<u64>,
}

impl NodeProgress {
    fn retry_later(&mut self) {
        self.failures = self.failures.saturating_add(1);
        self.due_at = Some(Instant::now() + BACKOFF.wait_after(self.failures));
    }
}

impl ImageCopier<'_> {
    fn read_pushes(&self) -> Vec<ImagePush> {
        let state = self.term.context.api.state();
        let records =
            state.list("configmaps", Some(NAMESPACE)).filter(|(_, name, _)| name.starts_with(NAME_PREFIX));
        let mut pushes =
            Vec::from_iter(records.filter_map(|(.., entry)| ImagePush::from_record(&decode_entry(entry)?)));
        pushes.sort_by_key(|push| std::cmp::Reverse(push.number));
        pushes
    }

    /// Makes each node due whose goal has changed, and all after a change of the records.
    fn follow_state(&mut self) {
        let changed_at = self.term.context.api.state().changed_at("configmaps");
        if std::mem::replace(&mut self.pushes_changed_at, changed_at) != changed_at
            && let pushes = self.read_pushes()
            && pushes != self.pushes
        {
            self.pushes = pushes;
            self.nodes.clear();
        } else if self.pushes.is_empty() && self.nodes.is_empty() {
            return;
        }
        let mut earlier = std::mem::take(&mut self.nodes);
        for (_, name, entry) in self.term.context.api.state().list("nodes", None) {
            let mut progress = earlier.remove(&**name).unwrap_or_default();
            if progress.revision != entry.revision {
                let goal = decode_entry(entry).and_then(|node| find_goal(&node, &self.pushes));
                if goal != progress.goal {
                    progress = NodeProgress {
                        due_at: goal.is_some().then(Instant::now),
                        goal,
                        ..NodeProgress::default()
                    };
                }
                progress.revision = entry.revision;
            }
            self.nodes.insert(name.to_string(), progress);
        }
    }

    async fn visit_due_nodes(&mut self) {
        let now = Instant::now();
        let due = self.nodes.iter().filter(|(_, node)| node.due_at.is_some_and(|time| time <= now));
        let due = Vec::from_iter(due.map(|(name, _)| name.clone()));

        // Any of them may be the source for another, so all are asked first.
        let copier = &*self;
        let listings = stream::iter(due).map(|name| async move { (copier.prune(&name).await, name) });
        let mut listed = Vec::new();
        for (outcome, name) in listings.buffer_unordered(PARALLEL_NODES).collect::<Vec<_>>().await {
            let progress = self.nodes.get_mut(&name).expect("it was due");
            match outcome {
                Ok(archives) => {
                    progress.archives = archives;
                    listed.push(name);
                }
                Err(status) => {
                    tracing::debug!(node = name, %status, "a node does not list its archives");
                    progress.retry_later();
                }
            }
        }

        let copier = &*self;
        let deliveries = stream::iter(listed).map(|name| async move { (copier.deliver(&name).await, name) });
        for (copied, name) in deliveries.buffer_unordered(PARALLEL_NODES).collect::<Vec<_>>().await {
            let is_complete = copied.len() == self.find_missed(&name).len();
            let progress = self.nodes.get_mut(&name).expect("it was due");
            progress.archives.extend(copied);
            if is_complete {
                progress.due_at = None;
            } else {
                progress.retry_later();
            }
        }
    }

    /// Removes the node's archives that have no record. Returns the others.
    async fn prune(&self, name: &str) -> Result<Vec<ArchiveId>, Status> {
        let mut node = NodeArchives::connect(self.term, name).await?;
        let mut archives = node.list().await?;
        // A record is older than its archives, so it must be read after them.
        let recorded = Vec::from_iter(self.read_pushes().iter().map(archive_id));
        let unrecorded = Vec::from_iter(archives.extract_if(.., |id| !recorded.contains(id)));
        node.remove(unrecorded).await?;
        Ok(archives)
    }

    fn find_missed(&self, name: &str) -> Vec<&ImagePush> {
        let NodeProgress { goal: Some(goal), archives, .. } = &self.nodes[name] else { return Vec::new() };
        let wanted = self.pushes.iter().filter(|push| goal.push_numbers.contains(&push.number));
        wanted.filter(|push| !archives.contains(&archive_id(push))).collect()
    }

    /// Copies what the node lacks. Returns the archives that it has got.
    async fn deliver(&self, name: &str) -> Vec<ArchiveId> {
        let mut copied = Vec::new();
        for push in self.find_missed(name) {
            let images = push.images.join(", ");
            match self.copy(push, name).await {
                Ok(()) => {
                    copied.push(archive_id(push));
                    self.record(name, EventType::Normal, "ImagesCopied", format!("got the pushed {images}"))
                        .await;
                }
                Err(status) => {
                    let message = format!(
                        "lacks {images} of configmap {NAMESPACE}/{}: {}",
                        push.name(),
                        status.message()
                    );
                    self.record(name, EventType::Warning, "ImagesNotCopied", message).await;
                }
            }
        }
        copied
    }

    async fn copy(&self, push: &ImagePush, target: &str) -> Result<(), Status> {
        let id = archive_id(push);
        let sources = self.nodes.iter().filter(|(_, node)| node.archives.contains(&id));
        let mut sources = Vec::from_iter(sources.map(|(name, _)| name));
        // The next attempt must not depend on the same nodes.
        sources.shuffle(&mut rand::rng());
        sources.truncate(MAX_SOURCES);
        let mut target = NodeArchives::connect(self.term, target).await?;
        let mut failure =
            Status::not_found("no ready node has the archive: push it again, or delete that ConfigMap");
        for source in sources {
            let attempt =
                async { target.copy_from(NodeArchives::connect(self.term, source).await?, push).await };
            match attempt.await {
                Err(status) if status.code() != Code::ResourceExhausted => failure = status,
                outcome => return outcome,
            }
        }
        Err(failure)
    }

    async fn record(&self, name: &str, kind: EventType, reason: &str, message: String) {
        let node = self.term.context.api.state().get(&Key::new("nodes", "", name)).and_then(decode_entry);
        let Some(node) = node else { return };
        self.term.record(EventRecord::new(&node, COMPONENT, kind, reason, message)).await;
    }
}

fn find_goal(node: &Object, pushes: &[ImagePush]) -> Option<NodeGoal> {
    let is_for_node = |push: &&ImagePush| {
        push.is_finished()
            && LabelSelector::parse(&push.selector).is_ok_and(|selector| selector.matches(node))
    };
    condition::is_true(node, "Ready").then(|| NodeGoal {
        uid: node.uid().to_owned(),
        push_numbers: pushes.iter().filter(is_for_node).map(|push| push.number).collect(),
    })
}
