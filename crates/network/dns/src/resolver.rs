//! Resolves queries: cluster names from the table, all others from the cache or through the
//! upstream resolvers. All servers share one resolver.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use arc_swap::{ArcSwap, Guard};
use xebec_service_routes::dns::{DnsTable, LookupResult, Name, RecordType};

use crate::failed_lookups::FailedLookups;
use crate::forward::{Forwarder, UpstreamQuery};
use crate::metrics::QueryMetrics;
use crate::query::{Query, QueryRejection, Rcode};
use crate::response::{MAX_UDP_BYTES, ResponseWriter};
use crate::tenants::TenantDirectory;

/// The maximum number of aliases to follow for one query.
const MAX_ALIASES: usize = 8;
/// The longest TCP response, by its length prefix.
const MAX_TCP_BYTES: usize = 65_535;

/// The transport of a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Transport {
    Udp,
    Tcp,
}

impl Transport {
    fn limit(self, query: &Query<'_>) -> usize {
        match self {
            Self::Udp => query.udp_limit(MAX_UDP_BYTES),
            Self::Tcp => MAX_TCP_BYTES,
        }
    }
}

/// The result of an attempt to answer from memory.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum AnswerOutcome {
    /// The response is written.
    Answered,
    /// The message gets no response.
    NoResponse,
    /// Upstream resolvers must answer, for the queried name or for the last of these aliases.
    AskUpstream(Vec<Name>),
}

/// The current table and the forwarder.
pub(crate) struct Resolver {
    table: ArcSwap<DnsTable>,
    pub(crate) forwarder: Forwarder,
    pub(crate) tenants: TenantDirectory,
    pub(crate) metrics: QueryMetrics,
    pub(crate) failed_lookups: FailedLookups,
}

impl Resolver {
    pub(crate) fn new(table: DnsTable, forwarder: Forwarder) -> Arc<Self> {
        Arc::new(Self {
            table: ArcSwap::from_pointee(table),
            forwarder,
            tenants: TenantDirectory::default(),
            metrics: QueryMetrics::default(),
            failed_lookups: FailedLookups::default(),
        })
    }

    /// Replaces the table.
    pub(crate) fn set_table(&self, table: DnsTable) {
        self.table.store(Arc::new(table));
    }

    /// The current table.
    pub(crate) fn table(&self) -> Guard<Arc<DnsTable>> {
        self.table.load()
    }

    /// Answers from the table or the cache, if possible.
    pub(crate) fn answer_from_memory(
        &self,
        table: &DnsTable,
        message: &[u8],
        transport: Transport,
        out: &mut Vec<u8>,
    ) -> AnswerOutcome {
        let query = match Query::read(message) {
            Ok(query) => query,
            Err(QueryRejection::NoResponse) => return AnswerOutcome::NoResponse,
            Err(rejection) => {
                ResponseWriter::write_rejection(out, rejection);
                return AnswerOutcome::Answered;
            }
        };
        let limit = transport.limit(&query);
        let outcome = answer_from_table(table, &query, limit, out);
        if matches!(&outcome, AnswerOutcome::AskUpstream(aliases) if aliases.is_empty())
            && let Some(response) = self.forwarder.cached(&UpstreamQuery::new(&query, query.name()))
        {
            self.metrics.cache_hits.inc();
            response.write(out, &query, limit);
            return AnswerOutcome::Answered;
        }
        outcome
    }

    /// Answers a query, through upstream resolvers if necessary. Returns `None` if it gets no
    /// response.
    pub(crate) async fn answer(
        &self,
        message: &[u8],
        transport: Transport,
        client: IpAddr,
    ) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        let started = Instant::now();
        let outcome = self.answer_from_memory(&self.table(), message, transport, &mut out);
        match outcome {
            AnswerOutcome::Answered => {}
            AnswerOutcome::NoResponse => return None,
            AnswerOutcome::AskUpstream(aliases) => {
                self.ask_upstream(message, &aliases, transport, client, &mut out).await
            }
        }
        self.metrics.record(transport, &out, started.elapsed());
        self.failed_lookups.record(&self.table(), message, &out, || client);
        Some(out)
    }

    async fn ask_upstream(
        &self,
        message: &[u8],
        aliases: &[Name],
        transport: Transport,
        client: IpAddr,
        out: &mut Vec<u8>,
    ) {
        // The message was parsed before, so this cannot fail.
        let Ok(query) = Query::read(message) else { return };
        let limit = transport.limit(&query);
        let name = aliases.last().map_or(query.name(), Name::wire);
        self.metrics.cache_misses.inc();
        let tenant = self.tenants.tenant_of(client, self.forwarder.waiting_clients());
        let response = self.forwarder.resolve(UpstreamQuery::new(&query, name), &tenant).await;
        match response {
            None => ResponseWriter::start(out, &query, limit).finish(Rcode::ServFail),
            Some(response) if aliases.is_empty() => response.write(out, &query, limit),
            Some(response) => response.write_with_aliases(out, &query, aliases, limit),
        }
    }
}

fn answer_from_table(table: &DnsTable, query: &Query<'_>, limit: usize, out: &mut Vec<u8>) -> AnswerOutcome {
    let kind = RecordType::from_number(query.kind);
    match table.lookup(query.name(), kind) {
        LookupResult::OutsideZones => return AnswerOutcome::AskUpstream(Vec::new()),
        LookupResult::Alias(name) if matches!(kind, RecordType::Cname | RecordType::Any) => {
            let mut response = authoritative(out, query, limit);
            response.add_aliases(std::slice::from_ref(name));
            response.finish(Rcode::NoError);
        }
        LookupResult::Alias(name) => return follow_aliases(table, query, name, limit, out),
        lookup => {
            let mut response = authoritative(out, query, limit);
            if let LookupResult::Found(records) = &lookup {
                response.add_records(records, query, table);
            }
            finish_lookup(response, &lookup, query, table);
        }
    }
    AnswerOutcome::Answered
}

fn authoritative<'b>(out: &'b mut Vec<u8>, query: &Query<'_>, limit: usize) -> ResponseWriter<'b> {
    let mut response = ResponseWriter::start(out, query, limit);
    response.set_authoritative();
    response
}

/// Completes the response to a lookup. If it found no records, the response names the zone.
fn finish_lookup(
    mut response: ResponseWriter<'_>,
    lookup: &LookupResult<'_>,
    query: &Query<'_>,
    table: &DnsTable,
) {
    if let LookupResult::NoSuchName(zone) | LookupResult::NoData(zone) = lookup {
        response.add_negative(zone, query, table);
    }
    let is_unknown = matches!(lookup, LookupResult::NoSuchName(_));
    response.finish(if is_unknown { Rcode::NxDomain } else { Rcode::NoError });
}

/// Follows aliases while they are in the cluster's zones.
fn follow_aliases(
    table: &DnsTable,
    query: &Query<'_>,
    first: &Name,
    limit: usize,
    out: &mut Vec<u8>,
) -> AnswerOutcome {
    let kind = RecordType::from_number(query.kind);
    let mut aliases = vec![first.clone()];
    loop {
        let last = &aliases[aliases.len() - 1];
        match table.lookup(last.wire(), kind) {
            LookupResult::OutsideZones => return AnswerOutcome::AskUpstream(aliases),
            LookupResult::Alias(next) if aliases.len() < MAX_ALIASES && !aliases.contains(next) => {
                aliases.push(next.clone());
            }
            // The aliases form a loop, or there are too many.
            LookupResult::Alias(_) => {
                ResponseWriter::start(out, query, limit).finish(Rcode::ServFail);
                return AnswerOutcome::Answered;
            }
            lookup => {
                let mut response = authoritative(out, query, limit);
                response.add_aliases(&aliases);
                if let LookupResult::Found(records) = &lookup {
                    response.add_alias_addresses(last, records);
                }
                finish_lookup(response, &lookup, query, table);
                return AnswerOutcome::Answered;
            }
        }
    }
}
