//! Whether this master keeps up with a majority of the masters.
//!
//! A master that does not is *cut off*: its state may be outdated, so its clients must use another one. The master
//! finds that out, and everything that holds a client waits for it here.

use tokio::sync::watch;

use super::StoreError;

/// This master's contact with a majority. Clones share it.
#[derive(Clone, Default)]
pub struct MajorityContact(watch::Sender<ContactState>);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum ContactState {
    /// The master has just started, and an election may be under way.
    #[default]
    Unknown,
    Confirmed,
    Lost,
}

impl MajorityContact {
    /// Records the result of a check.
    pub fn record(&self, is_confirmed: bool) {
        let new = if is_confirmed { ContactState::Confirmed } else { ContactState::Lost };
        self.0.send_if_modified(|state| std::mem::replace(state, new) != new);
    }

    /// Refuses work while this master is cut off.
    ///
    /// # Errors
    /// [`StoreError::NoLeader`].
    pub fn check(&self) -> Result<(), StoreError> {
        if *self.0.borrow() == ContactState::Lost { Err(cut_off_error()) } else { Ok(()) }
    }

    /// Waits until this master is cut off, and returns the error for its clients.
    pub async fn lost(&self) -> StoreError {
        self.wait_for(ContactState::Lost).await;
        cut_off_error()
    }

    /// Waits until this master is known to keep up with a majority.
    pub async fn confirmed(&self) {
        self.wait_for(ContactState::Confirmed).await;
    }

    async fn wait_for(&self, wanted: ContactState) {
        self.0.subscribe().wait_for(|state| *state == wanted).await.map(drop).expect("this is a sender");
    }
}

fn cut_off_error() -> StoreError {
    StoreError::NoLeader(
        "no majority of the masters answers this one, or it cannot keep up with them".to_owned(),
    )
}
