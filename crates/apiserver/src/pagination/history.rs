//! Recent states, kept so that all pages of a list show the same revision.
//!
//! A state is a root pointer and costs only what changed since. The history is limited in number
//! and age. For an older revision, or one from another master, the list undoes events instead.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

use jiff::Timestamp;
use xebec_state::State;

use super::continue_token::LIFETIME;

/// The maximum number of revisions that are kept.
const MAX_REVISIONS: usize = 64;

/// The states that a `continue` token can refer to, oldest first.
#[derive(Default)]
pub(crate) struct RevisionHistory {
    states: Mutex<VecDeque<(Timestamp, Arc<State>)>>,
}

impl RevisionHistory {
    /// Keeps a state for the next pages of a list.
    pub(crate) fn keep(&self, now: Timestamp, state: &Arc<State>) {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        states.retain(|(at, kept)| now.duration_since(*at) < LIFETIME && kept.revision() != state.revision());
        if states.len() == MAX_REVISIONS {
            states.pop_front();
        }
        states.push_back((now, state.clone()));
    }

    /// The state at a revision, if it is still kept.
    pub(crate) fn at(&self, now: Timestamp, revision: u64) -> Option<Arc<State>> {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        states.retain(|(at, _)| now.duration_since(*at) < LIFETIME);
        states.iter().find(|(_, state)| state.revision() == revision).map(|(_, state)| state.clone())
    }
}
