//! Takes the place of sled, which has threads of its own. It keeps sled's promise: a folder has the last state that was
//! written, whole. The states stay in memory, and the file `db` has the number of one, so it can be moved and copied.

use std::cell::RefCell;
use std::fs;
use std::path::Path;

use xebec_state::State;

use crate::log::durable_position::SharedDurablePosition;
use crate::settings::RaftSettings;
use crate::state::store::{LoadedState, PendingState, StateStore};

thread_local! {
    static WRITTEN: RefCell<Vec<LoadedState>> = const { RefCell::new(Vec::new()) };
}

pub(crate) fn open(
    path: &Path,
    durable_position: SharedDurablePosition,
    settings: RaftSettings,
) -> (StateStore, LoadedState) {
    let loaded = load(path);
    let path = path.to_owned();
    let write = move |pending: PendingState| {
        let Some(applied) = pending.next else { return Ok(None) };
        let last = applied.last;
        store(&path, LoadedState { applied, durable_position: durable_position.get() });
        Ok(last)
    };
    (StateStore::start(loaded.applied.last, settings, write).expect("it needs no thread"), loaded)
}

/// Changes the objects of a stopped member.
pub(super) fn change(path: &Path, change: impl FnOnce(State) -> State) {
    let mut stored = load(path);
    stored.applied.state = change(stored.applied.state);
    store(path, stored);
}

fn load(path: &Path) -> LoadedState {
    let number = fs::read_to_string(path.join("db")).ok().map(|text| text.parse().expect("a number"));
    number.map(|number: usize| WRITTEN.with_borrow(|states| states[number].clone())).unwrap_or_default()
}

fn store(path: &Path, state: LoadedState) {
    let number = WRITTEN.with_borrow_mut(|states| {
        states.push(state);
        states.len() - 1
    });
    // Linux would write a file to disk that is truncated and written again.
    let _ = fs::remove_file(path.join("db"));
    fs::create_dir_all(path).and_then(|()| fs::write(path.join("db"), number.to_string())).expect("written");
}
