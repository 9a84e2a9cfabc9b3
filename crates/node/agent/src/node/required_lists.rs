//! The collections that an agent must list before it can start a pod. A node that lacks one is not ready.

use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::excerpt::shorten;
use xebec_client::{Cache, ListState};

/// How long the lists may take once a master answers. A node that turned unready at each start of its agent
/// would be tainted, and lose pods.
const LIST_TIMEOUT: Duration = Duration::from_secs(20);
const MAX_CAUSE_BYTES: usize = 512;

/// The caches that the agent cannot work without, with the plural of each kind.
#[derive(Clone)]
pub(crate) struct RequiredLists(pub(crate) Vec<(&'static str, Arc<Cache>)>);

impl RequiredLists {
    /// Says which list is missing, and why.
    pub(super) fn describe_missing(&self) -> Option<String> {
        self.0.iter().find_map(|(plural, cache)| {
            let cause = match &*cache.list_state().borrow() {
                ListState::Listed => return None,
                ListState::Pending => "no master has finished its answer".to_owned(),
                ListState::Failed(error) => shorten(error.to_string(), MAX_CAUSE_BYTES),
            };
            Some(format!("the agent cannot list {plural}, so no new pod starts: {cause}"))
        })
    }

    /// Waits until every list is complete, for [`LIST_TIMEOUT`] at most.
    pub(super) async fn wait(&self) {
        let all = async {
            for (_, cache) in &self.0 {
                // A cache that has stopped keeps its last state.
                let _ = cache.list_state().wait_for(|state| *state == ListState::Listed).await;
            }
        };
        // The caller reports what is still missing.
        let _ = tokio::time::timeout(LIST_TIMEOUT, all).await;
    }
}
