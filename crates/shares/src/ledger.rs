//! Counts what each tenant holds of one total. A tenant has an account only while it has a permit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use crate::{ShareExceeded, TenantShare};

/// A flood of refusals must not flood the log.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Tenant {
    name: Arc<str>,
    /// Held by the one waiting caller whose turn it is, so that a release wakes only one of each tenant.
    pub(crate) queue: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct TenantAccount {
    tenant: Arc<Tenant>,
    held: usize,
    permits: usize,
}

#[derive(Debug)]
pub(crate) struct ShareLedger {
    subject: &'static str,
    total: usize,
    share: TenantShare,
    /// The sum of all accounts.
    held: usize,
    accounts: BTreeMap<Arc<str>, TenantAccount>,
    logged_at: Option<Instant>,
    unlogged_refusals: u64,
}

impl ShareLedger {
    pub(crate) fn new(subject: &'static str, total: usize, share: TenantShare) -> Self {
        Self {
            subject,
            total,
            share,
            held: 0,
            accounts: BTreeMap::new(),
            logged_at: None,
            unlogged_refusals: 0,
        }
    }

    pub(crate) fn total(&self) -> usize {
        self.total
    }

    pub(crate) fn held(&self) -> usize {
        self.held
    }

    pub(crate) fn open_permit(&mut self, name: &str, amount: usize) -> Arc<Tenant> {
        self.held += amount;
        if let Some(account) = self.accounts.get_mut(name) {
            account.held += amount;
            account.permits += 1;
            return account.tenant.clone();
        }
        let tenant = Arc::new(Tenant { name: name.into(), queue: tokio::sync::Mutex::default() });
        self.accounts
            .insert(tenant.name.clone(), TenantAccount { tenant: tenant.clone(), held: amount, permits: 1 });
        tenant
    }

    pub(crate) fn close_permit(&mut self, tenant: &Tenant, amount: usize) {
        self.subtract(tenant, amount);
        let account = self.account(tenant);
        account.permits -= 1;
        if account.permits == 0 {
            debug_assert_eq!(account.held, 0, "only permits hold something");
            self.accounts.remove(&tenant.name);
        }
    }

    /// Adds `amount` if it fits into the tenant's share.
    pub(crate) fn try_add(&mut self, tenant: &Tenant, amount: usize) -> bool {
        let held = self.account(tenant).held;
        let left_by_others = self.total.saturating_sub(self.held - held);
        let allowed = match self.share {
            _ if held == 0 => left_by_others,
            TenantShare::Quarter => left_by_others / 4,
            TenantShare::Half => left_by_others / 2,
            TenantShare::ThreeQuarters => left_by_others - left_by_others.div_ceil(4),
        };
        let fits = amount <= allowed.saturating_sub(held);
        if fits {
            self.account(tenant).held += amount;
            self.held += amount;
        }
        fits
    }

    pub(crate) fn subtract(&mut self, tenant: &Tenant, amount: usize) {
        self.account(tenant).held -= amount;
        self.held -= amount;
    }

    /// Returns the reason for a refusal, and logs it unless another one was logged a moment ago.
    pub(crate) fn refuse(&mut self, tenant: &Tenant) -> ShareExceeded {
        let held = self.account(tenant).held;
        let refusal = ShareExceeded {
            subject: self.subject,
            tenant: tenant.name.to_string(),
            held,
            held_by_others: self.held - held,
            total: self.total,
        };
        self.unlogged_refusals += 1;
        if self.logged_at.is_none_or(|time| time.elapsed() >= LOG_INTERVAL) {
            tracing::warn!(refusals = self.unlogged_refusals, "{refusal}");
            self.logged_at = Some(Instant::now());
            self.unlogged_refusals = 0;
        }
        refusal
    }

    fn account(&mut self, tenant: &Tenant) -> &mut TenantAccount {
        self.accounts.get_mut(&tenant.name).expect("a permit keeps its tenant's account open")
    }
}
