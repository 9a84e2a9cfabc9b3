//! Who is woken, and how far the history reaches.

use bytes::Bytes;
use futures::FutureExt;
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_state::{Key, Operation, Transaction};

use super::*;
use crate::Target;
use crate::fake::MemoryStore;
use crate::selection::projection::FieldProjection;

struct HubFixture {
    store: Arc<MemoryStore>,
    hub: WatchHub,
}

impl HubFixture {
    fn new() -> Self {
        let store = Arc::new(MemoryStore::default());
        Self { hub: WatchHub::start(store.clone()), store }
    }

    /// A watch of pods that has read everything.
    fn idle_watch(&self, [namespace, labels, fields]: [&str; 3]) -> Subscription {
        let target = Target::collection(resource_table::find("", "pods").expect("a kind"), namespace);
        self.subscribe(ObjectFilter::parse(&target, labels, fields).expect("selectors"))
    }

    fn subscribe(&self, filter: ObjectFilter) -> Subscription {
        let state = self.store.state();
        let watch = self.hub.subscribe(state.clone(), Arc::new(filter), state.revision()).expect("current");
        assert_eq!(unread(&watch), Some(0));
        watch
    }

    /// Writes `a/web` several times in one transaction, and lets the dispatcher run.
    async fn put(&self, resource: &str, value: impl Into<Bytes>, times: usize) {
        let operations = vec![Operation::Put(Key::new(resource, "a", "web"), value.into()); times];
        self.store.propose(Transaction { operations, ..Transaction::default() }).await.expect("applied");
        tokio::task::yield_now().await;
    }

    async fn burst(&self, resource: &str, mebibytes: usize) {
        for _ in 0..mebibytes {
            self.put(resource, vec![0; 1 << 20], 1).await;
        }
    }

    fn reaches(&self, resource: &str, revision: u64) -> bool {
        self.hub.state_at(self.store.state(), resource, revision).is_some()
    }
}

/// Reads all events and counts them. `None` if the watch has expired.
fn unread(watch: &Subscription) -> Option<usize> {
    match watch.read() {
        FeedItem::Events(events) => Some(events.len() + unread(watch)?),
        FeedItem::CaughtUp(_) => Some(0),
        FeedItem::Expired { .. } => None,
    }
}

fn is_woken(watch: &Subscription) -> bool {
    watch.changed().now_or_never().is_some()
}

#[tokio::test(start_paused = true)]
async fn a_write_wakes_only_the_watchers_that_it_concerns() {
    let fixture = HubFixture::new();
    let pod = |app| json!({"metadata": {"name": "web", "labels": {"app": app}}, "spec": {"nodeName": "n1"}});
    fixture.put("pods", pod("old").to_string(), 1).await;
    let cases = [
        (["", "", ""], true),
        (["a", "", ""], true),
        (["b", "", ""], false),
        (["", "app=old", ""], true),
        (["", "app=new", ""], true),
        (["", "app=other", ""], false),
        (["", "", "spec.nodeName=n1"], true),
        (["b", "", "spec.nodeName=n1"], false),
        (["", "", "spec.nodeName=n2"], false),
        (["", "", "spec.nodeName="], false),
        (["", "", "metadata.name=web"], true),
        (["a", "", "metadata.name=web"], true),
        (["a", "", "metadata.name=db"], false),
    ];
    let watches = cases.map(|(selectors, _)| fixture.idle_watch(selectors));
    fixture.put("secrets", "{}", 1).await;
    assert!(!watches.iter().any(is_woken));
    fixture.put("pods", pod("new").to_string(), 1).await;
    for (watch, (selectors, expected)) in watches.into_iter().zip(cases) {
        assert_eq!((is_woken(&watch), unread(&watch)), (expected, Some(expected.into())), "{selectors:?}");
    }
    assert_eq!(fixture.hub.filters().len(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_change_of_other_fields_wakes_no_watcher_with_a_projection() {
    let fixture = HubFixture::new();
    let target = Target::collection(resource_table::find("", "pods").expect("a kind"), "");
    let [of_spec, ended, of_status] = ["spec", "spec", "status"].map(|field| {
        let mut filter = ObjectFilter::parse(&target, "", "").expect("no selectors");
        filter.projection = Some(Arc::new(FieldProjection::parse(&[field.into()]).expect("a path")));
        fixture.subscribe(filter)
    });
    drop(ended);
    for (spec, status, expected) in [(1, 1, [1, 1]), (1, 2, [0, 1]), (2, 2, [1, 0])] {
        fixture.put("pods", json!({"spec": spec, "status": status}).to_string(), 1).await;
        assert_eq!([&of_spec, &of_status].map(unread), expected.map(Some));
    }
}

#[tokio::test(start_paused = true)]
async fn the_watcher_of_a_node_skips_the_events_of_other_nodes() {
    let fixture = HubFixture::new();
    let watch = fixture.idle_watch(["", "", "spec.nodeName=n1"]);
    let pod = |node: &str| json!({"spec": {"nodeName": node}}).to_string();
    // The pod's move to the other node concerns the watcher too.
    for (own_events, expected) in [(1, 2), (100, 101), (200, 201)] {
        fixture.put("pods", pod("n1"), own_events).await;
        fixture.put("pods", pod("n2"), 500).await;
        assert_eq!(unread(&watch), Some(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn events_for_many_watchers_gather_after_the_first() {
    let fixture = HubFixture::new();
    let watches: Vec<_> = (0..200).map(|_| fixture.idle_watch([""; 3])).collect();
    fixture.put("pods", "{}", 1).await;
    assert!(watches.iter().all(|watch| is_woken(watch) && unread(watch) == Some(1)));
    let start = Instant::now();
    let of_other_scope = fixture.idle_watch(["a", "", ""]);
    fixture.put("pods", "{}", 600).await;
    assert!(is_woken(&of_other_scope) && !is_woken(&watches[0]));
    watches[0].changed().await;
    assert_eq!((start.elapsed(), unread(&watches[0])), (Duration::from_millis(40), Some(600)));
}

#[tokio::test(start_paused = true)]
async fn a_burst_is_kept_for_five_minutes() {
    let fixture = HubFixture::new();
    fixture.put("secrets", "{}", 1).await;
    fixture.burst("pods", 4).await;
    assert!(fixture.store.state().events_after("pods", 0).is_err(), "more than the ring holds");
    for (seconds, expected) in [(299, true), (32, false)] {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        assert_eq!((fixture.reaches("pods", 0), fixture.reaches("secrets", 0)), (expected, true));
    }
}

#[tokio::test(start_paused = true)]
async fn a_large_burst_shrinks_within_a_minute() {
    let fixture = HubFixture::new();
    fixture.put("secrets", "{}", 1).await;
    fixture.burst("pods", 16).await;
    for expected in [true, false] {
        tokio::time::sleep(Duration::from_secs(30)).await;
        assert_eq!((fixture.reaches("pods", 0), fixture.reaches("secrets", 0)), (expected, true));
    }
}

#[tokio::test(start_paused = true)]
async fn the_memory_limit_expires_only_slow_watchers_of_the_busiest_resource() {
    let fixture = HubFixture::new();
    let slow = fixture.idle_watch(["a", "", ""]);
    let unconcerned = fixture.idle_watch(["b", "", ""]);
    fixture.burst("secrets", 4).await;
    fixture.burst("pods", 64).await;
    assert_eq!((unread(&slow), unread(&unconcerned)), (None, Some(0)));
    assert!(fixture.reaches("secrets", 0) && fixture.reaches("pods", 10));
}

#[tokio::test(start_paused = true)]
async fn missed_events_expire_a_watch_and_leave_no_gap() {
    let fixture = HubFixture::new();
    fixture.put("pods", "{}", 1).await;
    let watch = fixture.idle_watch([""; 3]);
    fixture.put("pods", vec![0; 1 << 20], 4).await;
    fixture.put("pods", "{}", 1).await;
    assert_eq!((is_woken(&watch), unread(&watch)), (true, None));
    assert_eq!([1, 5].map(|revision| fixture.reaches("pods", revision)), [false, true]);
}
