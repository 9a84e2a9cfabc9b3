//! Counts what each tenant holds of one total. A tenant has an account only while it has a permit.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use crate::{LogPacer, ShareExceeded, TenantShare};

/// What the permits of one tenant have in common.
#[derive(Debug)]
pub(crate) struct TenantHandle {
    name: Arc<str>,
    /// Held by the one waiting caller whose turn it is, so that a release wakes only one of each tenant.
    pub(crate) queue: tokio::sync::Mutex<()>,
}

#[derive(Debug)]
struct TenantAccount {
    tenant: Arc<TenantHandle>,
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
    log_pacer: LogPacer,
}

impl ShareLedger {
    pub(crate) fn new(subject: &'static str, total: usize, share: TenantShare) -> Self {
        Self { subject, total, share, held: 0, accounts: BTreeMap::new(), log_pacer: LogPacer::default() }
    }

    pub(crate) fn total(&self) -> usize {
        self.total
    }

    pub(crate) fn held(&self) -> usize {
        self.held
    }

    pub(crate) fn open_permit(&mut self, name: &str, amount: usize) -> Arc<TenantHandle> {
        self.held += amount;
        if let Some(account) = self.accounts.get_mut(name) {
            account.held += amount;
            account.permits += 1;
            return account.tenant.clone();
        }
        let tenant = Arc::new(TenantHandle { name: name.into(), queue: tokio::sync::Mutex::default() });
        self.accounts
            .insert(tenant.name.clone(), TenantAccount { tenant: tenant.clone(), held: amount, permits: 1 });
        tenant
    }

    pub(crate) fn close_permit(&mut self, tenant: &TenantHandle, amount: usize) {
        self.subtract(tenant, amount);
        let account = self.account(tenant);
        account.permits -= 1;
        if account.permits == 0 {
            debug_assert_eq!(account.held, 0, "only permits hold something");
            self.accounts.remove(&tenant.name);
        }
    }

    /// Whether `amount` fits into the tenant's share.
    pub(crate) fn has_room(&self, name: &str, amount: usize) -> bool {
        let held = self.held_by(name);
        let left_by_others = self.total.saturating_sub(self.held - held);
        let allowed = match self.share {
            _ if held == 0 => left_by_others,
            TenantShare::Quarter => left_by_others / 4,
            TenantShare::Half => left_by_others / 2,
            TenantShare::ThreeQuarters => left_by_others - left_by_others.div_ceil(4),
        };
        amount <= allowed.saturating_sub(held)
    }

    /// Adds `amount` if it fits.
    pub(crate) fn try_add(&mut self, tenant: &TenantHandle, amount: usize) -> Result<(), ShareExceeded> {
        self.check_room(&tenant.name, amount)?;
        self.account(tenant).held += amount;
        self.held += amount;
        Ok(())
    }

    pub(crate) fn subtract(&mut self, tenant: &TenantHandle, amount: usize) {
        self.account(tenant).held -= amount;
        self.held -= amount;
    }

    /// Returns why a tenant has no room, and logs it unless another reason was logged a moment ago.
    fn report_excess(&mut self, name: &str) -> ShareExceeded {
        let held = self.held_by(name);
        let excess = ShareExceeded {
            subject: self.subject,
            tenant: name.to_owned(),
            held,
            held_by_others: self.held - held,
            total: self.total,
        };
        if let Some(times) = self.log_pacer.count(Instant::now()) {
            tracing::warn!(times, "{excess}");
        }
        excess
    }

    /// Refuses an amount that does not fit.
    pub(crate) fn check_room(&mut self, name: &str, amount: usize) -> Result<(), ShareExceeded> {
        if self.has_room(name, amount) { Ok(()) } else { Err(self.report_excess(name)) }
    }

    fn held_by(&self, name: &str) -> usize {
        self.accounts.get(name).map_or(0, |account| account.held)
    }

    fn account(&mut self, tenant: &TenantHandle) -> &mut TenantAccount {
        self.accounts.get_mut(&tenant.name).expect("a permit keeps its tenant's account open")
    }
}
