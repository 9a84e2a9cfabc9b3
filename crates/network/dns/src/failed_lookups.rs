//! Counts the names for which each client got no address, until the agent takes the counts.
//!
//! A query that succeeds costs one comparison here.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

use xebec_service_routes::dns::{DnsTable, Name, RecordType};
use xebec_traffic::{CountedLookups, PendingCounts, ServerCounts};

use crate::query::{Query, Rcode};

#[derive(Default)]
pub(crate) struct FailedLookups(Mutex<PendingCounts<IpAddr, Name>>);

impl FailedLookups {
    /// Counts a query if its response shows that a look-up has failed.
    pub(crate) fn record(
        &self,
        table: &DnsTable,
        message: &[u8],
        response: &[u8],
        client: impl FnOnce() -> IpAddr,
    ) {
        let rcode = response.get(3).map(|flags| flags & 0xf);
        if rcode != Some(Rcode::NxDomain as u8) && rcode != Some(Rcode::ServFail as u8) {
            return;
        }
        let Ok(query) = Query::read(message) else { return };
        let client = client().to_canonical();
        // Resolvers ask for both families, and a look-up must count once.
        let counted_type = if client.is_ipv4() { RecordType::A } else { RecordType::Aaaa };
        if RecordType::from_number(query.kind) == counted_type
            && let Some(name) = table.failed_lookup(query.name())
        {
            self.0.lock().unwrap_or_else(PoisonError::into_inner).count(client, name);
        }
    }

    /// Returns the counts, and begins anew.
    pub(crate) fn take(&self) -> ServerCounts {
        let pending = std::mem::take(&mut *self.0.lock().unwrap_or_else(PoisonError::into_inner));
        let failed_lookups = pending.into_counts().map(|(client, name, count)| {
            let name = name.to_string().trim_end_matches('.').to_owned();
            CountedLookups { client, name, count }
        });
        ServerCounts { failed_lookups: failed_lookups.collect(), ..ServerCounts::default() }
    }
}
