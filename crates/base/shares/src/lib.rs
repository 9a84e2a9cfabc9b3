//! Limits that tenants share, such as the connections of a proxy or the bytes of unread answers.
//!
//! Every process uses them for what tenants can hold. Fixed shares would let a few greedy tenants use up the total.
//! These shrink as the total fills: with halves of 4,096, the first greedy tenant gets 2,048, the second 1,024, and a
//! modest one finds room beside ten of them. Network switches divide their buffers by the same rule, which they call a
//! dynamic threshold.
//!
//! # Invariants
//!
//! - A tenant gets only a fraction of what the others leave, so several greedy ones still leave room for a modest one.
//! - A tenant that holds nothing may take any amount that is free, so that an item larger than a share can pass.

mod keyed_locks;
mod ledger;
mod log_pacer;
mod tenant_cache;
#[cfg(test)]
mod tests;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;

pub use self::keyed_locks::KeyedLocks;
use self::ledger::{ShareLedger, TenantHandle};
pub use self::log_pacer::LogPacer;
pub use self::tenant_cache::TenantCache;

/// How much a tenant may hold of what the other tenants leave.
#[derive(Clone, Copy, Debug)]
pub enum TenantShare {
    /// For a total that no honest tenant comes near.
    Quarter,
    /// The usual share.
    Half,
    /// For a total that a cluster's only application may need most of.
    ThreeQuarters,
}

/// A tenant has asked for more than its share.
#[derive(Clone, Debug, thiserror::Error)]
#[error(
    "{tenant:?} has used up its share of the {subject}: it holds {held} of {total}, and others hold {held_by_others}"
)]
pub struct ShareExceeded {
    subject: &'static str,
    tenant: String,
    held: usize,
    held_by_others: usize,
    total: usize,
}

/// A total of which each tenant gets a share. Clones count together.
#[derive(Clone, Debug)]
pub struct SharedLimit(Arc<LimitState>);

#[derive(Debug)]
struct LimitState {
    ledger: Mutex<ShareLedger>,
    released: Notify,
}

impl SharedLimit {
    /// `subject` names what is counted in errors and the log, such as "connections to endpoints".
    #[must_use]
    pub fn new(subject: &'static str, total: usize, share: TenantShare) -> Self {
        let ledger = Mutex::new(ShareLedger::new(subject, total, share));
        Self(Arc::new(LimitState { ledger, released: Notify::new() }))
    }

    /// Takes `amount` at once.
    ///
    /// # Errors
    /// If it exceeds the tenant's share. The refusal is logged.
    pub fn try_take(&self, tenant: &str, amount: usize) -> Result<SharePermit, ShareExceeded> {
        let mut ledger = self.ledger();
        ledger.check_room(tenant, amount)?;
        Ok(SharePermit { limit: self.clone(), tenant: ledger.open_permit(tenant, amount), amount })
    }

    /// Like [`Self::try_take`], but takes nothing.
    ///
    /// # Errors
    /// If `amount` exceeds the tenant's share. The refusal is logged.
    pub fn check_room(&self, tenant: &str, amount: usize) -> Result<(), ShareExceeded> {
        self.ledger().check_room(tenant, amount)
    }

    /// Like [`Self::check_room`], but logs nothing. It is for a cache, where a full share is no fault.
    #[must_use]
    pub fn has_room(&self, tenant: &str, amount: usize) -> bool {
        self.ledger().has_room(tenant, amount)
    }

    /// Waits until `amount` fits into the tenant's share. A tenant's callers are served in the order of their
    /// arrival. An amount above the total counts as the total. A wait is logged like a refusal.
    pub async fn take(&self, tenant: &str, amount: usize) -> SharePermit {
        let amount = amount.min(self.ledger().total());
        let mut permit = self.adopt(tenant, 0);
        let handle = permit.tenant.clone();
        let _first_in_queue = handle.queue.lock().await;
        while permit.try_resize(amount).is_err() {
            self.wait_for_room(tenant, amount).await;
        }
        permit
    }

    async fn wait_for_room(&self, tenant: &str, amount: usize) {
        loop {
            // Created before the look, so that it sees a release in between.
            let released = self.0.released.notified();
            if self.has_room(tenant, amount) {
                return;
            }
            released.await;
        }
    }

    /// Like [`Self::take`], but waits no longer than `timeout`.
    ///
    /// # Errors
    /// If `amount` still exceeds the tenant's share then. The refusal is logged.
    pub async fn take_within(
        &self,
        tenant: &str,
        amount: usize,
        timeout: Duration,
    ) -> Result<SharePermit, ShareExceeded> {
        let waited = tokio::time::timeout(timeout, self.take(tenant, amount)).await;
        waited.or_else(|_| self.try_take(tenant, amount))
    }

    /// Counts something that already exists, even beyond the share or the total.
    pub fn adopt(&self, tenant: &str, amount: usize) -> SharePermit {
        let tenant = self.ledger().open_permit(tenant, amount);
        SharePermit { limit: self.clone(), tenant, amount }
    }

    /// What all tenants hold together.
    #[must_use]
    pub fn held(&self) -> usize {
        self.ledger().held()
    }

    fn ledger(&self) -> MutexGuard<'_, ShareLedger> {
        self.0.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// An amount that a tenant holds until this is dropped.
#[derive(Debug)]
#[must_use]
pub struct SharePermit {
    limit: SharedLimit,
    tenant: Arc<TenantHandle>,
    amount: usize,
}

impl SharePermit {
    /// Changes the amount.
    ///
    /// # Errors
    /// If it would grow beyond the tenant's share. It then stays as it was, and the refusal is logged.
    pub fn try_resize(&mut self, amount: usize) -> Result<(), ShareExceeded> {
        let mut ledger = self.limit.ledger();
        if amount < self.amount {
            ledger.subtract(&self.tenant, self.amount - amount);
            self.limit.0.released.notify_waiters();
        } else {
            ledger.try_add(&self.tenant, amount - self.amount)?;
        }
        self.amount = amount;
        Ok(())
    }
}

impl Drop for SharePermit {
    fn drop(&mut self) {
        self.limit.ledger().close_permit(&self.tenant, self.amount);
        if self.amount > 0 {
            self.limit.0.released.notify_waiters();
        }
    }
}
