//! Recent states, kept so that all pages of a list show the same revision.
//!
//! A state costs what has changed since, which is much after a deletion. So it goes soon after its last page, and
//! the history is limited in number and age. Without the state, a list undoes events instead.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;
use xebec_state::State;

use super::continue_token::LIFETIME;

/// The maximum number of revisions that are kept.
const MAX_REVISIONS: usize = 64;
/// How often states expire. It is also the time in which a client can ask for its last page again.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);

struct KeptState {
    /// A state that was made by undoing events is right only for this resource.
    resource: String,
    state: Arc<State>,
    read_at: Instant,
    /// The lists that have not read their last page.
    open_lists: usize,
}

impl KeptState {
    fn shows(&self, resource: &str, revision: u64) -> bool {
        self.resource == resource && self.state.revision() == revision
    }
}

/// The states that a `continue` token can refer to, the last one read at the end.
pub(crate) struct RevisionHistory {
    states: Arc<Mutex<Vec<KeptState>>>,
    _expiry: AbortOnDropHandle<()>,
}

impl RevisionHistory {
    pub(crate) fn start() -> Self {
        let states = Arc::default();
        Self { _expiry: AbortOnDropHandle::new(tokio::spawn(expire(Arc::clone(&states)))), states }
    }

    /// Keeps the state from which a page was read, unless that is the whole list.
    pub(crate) fn record_page(&self, resource: &str, state: Arc<State>, is_first: bool, is_last: bool) {
        if is_first && is_last {
            return;
        }
        let mut states = lock(&self.states);
        let position = states.iter().position(|kept| kept.shows(resource, state.revision()));
        let known = position.map(|position| states.remove(position)).map_or(0, |kept| kept.open_lists);
        // A list may have begun on another master.
        let open_lists = (known + usize::from(is_first)).max(1) - usize::from(is_last);
        let least_needed = states.iter().position(|kept| kept.open_lists == 0).unwrap_or(0);
        let _evicted = (states.len() == MAX_REVISIONS).then(|| states.remove(least_needed));
        states.push(KeptState { resource: resource.to_owned(), state, read_at: Instant::now(), open_lists });
        // Freeing a state can take long.
        drop(states);
    }

    /// The state at a revision, if it is still kept.
    pub(crate) fn at(&self, resource: &str, revision: u64) -> Option<Arc<State>> {
        lock(&self.states).iter().find(|kept| kept.shows(resource, revision)).map(|kept| kept.state.clone())
    }
}

async fn expire(states: Arc<Mutex<Vec<KeptState>>>) {
    let lifetime =
        |kept: &KeptState| if kept.open_lists > 0 { LIFETIME.unsigned_abs() } else { EXPIRY_INTERVAL };
    loop {
        tokio::time::sleep(EXPIRY_INTERVAL).await;
        let _expired: Vec<_> =
            lock(&states).extract_if(.., |kept| kept.read_at.elapsed() >= lifetime(kept)).collect();
    }
}

fn lock(states: &Mutex<Vec<KeptState>>) -> MutexGuard<'_, Vec<KeptState>> {
    states.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn finished_lists_make_room_before_open_ones() {
        let history = RevisionHistory::start();
        let read = |number: usize, is_last: bool| {
            history.record_page(&number.to_string(), Arc::default(), false, is_last)
        };
        let gone = || {
            Vec::from_iter((0..MAX_REVISIONS).filter(|number| history.at(&number.to_string(), 0).is_none()))
        };
        (0..=MAX_REVISIONS).for_each(|number| read(number, number == 5));
        assert_eq!(gone(), [5]);
        read(0, false);
        read(MAX_REVISIONS + 1, false);
        assert_eq!(gone(), [1, 5]);
    }

    #[tokio::test(start_paused = true)]
    async fn state_goes_after_the_last_page_of_its_last_list() {
        for (finished_lists, kept_seconds) in [(2, 10), (1, 300)] {
            let history = RevisionHistory::start();
            let state = Arc::new(State::default());
            (0..2).for_each(|_| history.record_page("pods", state.clone(), true, false));
            (0..finished_lists).for_each(|_| history.record_page("pods", state.clone(), false, true));
            tokio::time::sleep(Duration::from_secs(kept_seconds - 1)).await;
            assert!(history.at("pods", 0).is_some() && history.at("nodes", 0).is_none());
            tokio::time::sleep(Duration::from_secs(2)).await;
            assert_eq!(Arc::strong_count(&state), 1);
        }
    }
}
