//! The changes between two states, when more has happened than the events can hold.

use xebec_apimachinery::object::Object;
use xebec_apiserver::{DeleteOptions, RequestContext, Target};

use super::{TestCluster, config_map};
use crate::leader::object_cache::ObjectCache;
use crate::leader::state_changes::changes_since;

#[tokio::test(start_paused = true)]
async fn a_lagging_loop_gets_only_the_objects_that_differ() {
    let cluster = TestCluster::start().await;
    let context = RequestContext::system("test", 1);
    let map = |name: &str| Object::from_typed(&config_map("default", name));
    let target = |name: &str| Target::from_object(&map(name)).expect("a known kind");
    for name in ["changed", "gone", "kept", "replaced", "very-last"] {
        cluster.create(map(name)).await;
    }
    let earlier = cluster.api.state();
    for name in ["gone", "replaced", "very-last"] {
        cluster.api.delete(&context, &target(name), &DeleteOptions::default()).await.expect("deleted");
    }
    for name in ["new", "replaced"] {
        cluster.create(map(name)).await;
    }
    for letter in ["a", "b", "c", "d"] {
        let mut large = map("changed");
        large.set(&["data", "text"], letter.repeat(900_000));
        cluster.api.update(&context, &target("changed"), large).await.expect("updated");
    }
    let state = cluster.api.state();
    assert!(state.events("configmaps", earlier.revision()).is_err(), "the events are gone");

    let cache = ObjectCache::default();
    let changes = changes_since(&earlier, &state, &cache).expect("no resync");
    let changes = changes.map(|it| format!("{}{}", if it.deleted { '-' } else { '+' }, it.object.name()));
    assert_eq!(changes.collect::<Vec<_>>().join(" "), "+changed -gone +new -replaced +replaced -very-last");
    cluster.shutdown().await;
}
