//! Forwards queries for names outside the cluster to the resolvers of their zone or else of the host, in order,
//! and caches the responses.
//!
//! Identical queries share one upstream request. This also contains forwarding loops: if a resolver
//! sends our own query back to us, that query waits for itself and times out, instead of
//! multiplying.

mod exchange;
#[cfg(feature = "fuzz")]
pub(crate) mod fuzz;
mod resolv_conf;
mod response_cache;
mod upstream_response;

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use hickory_proto::rr::RecordType;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, timeout};
use xebec_service_routes::dns::Name;
use xebec_shares::{SharePermit, SharedLimit, TenantShare};

use crate::query::{Query, bits};
use exchange::ExchangeError;
pub(crate) use resolv_conf::ResolvConfWatch;
use response_cache::ResponseCache;
pub(crate) use upstream_response::UpstreamResponse;

/// The maximum number of clients that wait for a response at once.
const MAX_WAITING_CLIENTS: usize = 2048;
/// The maximum number of clients that wait for the same query, so that one unanswered name cannot
/// take a tenant's whole share.
const MAX_CLIENTS_PER_QUERY: usize = 512;
/// The maximum number of distinct queries in flight. Each takes a socket, and one more after each [`TURN_TIME`].
const MAX_IN_FLIGHT: usize = 1024;
/// How long a client waits. Most clients retry after five seconds.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a resolver has before the next one is asked too. Its response counts whenever it comes.
const TURN_TIME: Duration = Duration::from_millis(1500);
/// How often to try all resolvers if none responds. Datagrams get lost, and many hosts have a
/// single resolver.
const ROUNDS: usize = 2;
/// How long a resolver that did not respond is tried last.
const AVOID_TIME: Duration = Duration::from_secs(5);
/// How long a resolver may be silent before a probe finds out whether the resolver is at fault, or only the name.
const PROBE_DELAY: Duration = Duration::from_millis(500);
/// The time between two probes of a resolver. The next one does not wait for the last, which may be lost.
const PROBE_SPACING: Duration = Duration::from_millis(200);

/// A query as sent to upstream resolvers, which is also the cache key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct UpstreamQuery {
    /// The fully qualified name, in wire form and in lower case.
    name: Box<[u8]>,
    kind: u16,
    dnssec_ok: bool,
    checking_disabled: bool,
}

impl UpstreamQuery {
    /// A query that every working resolver answers or refuses at once: for the servers of the root zone.
    fn probe() -> Self {
        Self { name: [0].into(), kind: RecordType::NS.into(), dnssec_ok: false, checking_disabled: false }
    }

    /// The upstream query for a client's query, with this name.
    pub(crate) fn new(query: &Query<'_>, name: &[u8]) -> Self {
        Self {
            name: name.into(),
            kind: query.kind,
            dnssec_ok: query.edns.is_some_and(|edns| edns.dnssec_ok),
            checking_disabled: query.flags & bits::CHECKING_DISABLED != 0,
        }
    }
}

/// An upstream resolver.
struct UpstreamResolver {
    address: SocketAddr,
    /// Until when other resolvers are preferred.
    avoided_until: Mutex<Option<Instant>>,
    responded_at: Mutex<Option<Instant>>,
    /// Held for `PROBE_SPACING` after a probe is sent. Its response counts for all queries that wait.
    probe_turn: tokio::sync::Mutex<()>,
}

/// One request to the upstream resolvers, for all clients that have the same query.
struct SharedRequest {
    response: OnceCell<Option<Arc<UpstreamResponse>>>,
    /// Counts for the tenant that asked first.
    _permit: SharePermit,
}

/// The upstream resolvers with their cache and the queries in flight.
pub(crate) struct Forwarder {
    host_upstreams: Mutex<Arc<[UpstreamResolver]>>,
    zones: Mutex<Vec<(Name, Arc<[UpstreamResolver]>)>>,
    cache: Mutex<ResponseCache>,
    in_flight: Mutex<HashMap<UpstreamQuery, Arc<SharedRequest>>>,
    requests: SharedLimit,
    waiting: SharedLimit,
}

impl Forwarder {
    /// Forwards to these resolvers, the first one preferred.
    pub(crate) fn new(addresses: Vec<SocketAddr>) -> Self {
        Self {
            host_upstreams: Mutex::new(UpstreamResolver::all(addresses)),
            zones: Mutex::default(),
            cache: Mutex::new(ResponseCache::default()),
            in_flight: Mutex::default(),
            requests: SharedLimit::new("requests to upstream resolvers", MAX_IN_FLIGHT, TenantShare::Half),
            waiting: SharedLimit::new("waiting DNS queries", MAX_WAITING_CLIENTS, TenantShare::Half),
        }
    }

    /// Replaces the host's resolvers, and forgets what the earlier ones have answered.
    fn set_host_upstreams(&self, addresses: Vec<SocketAddr>) {
        *lock(&self.host_upstreams) = UpstreamResolver::all(addresses);
        *lock(&self.cache) = ResponseCache::default();
    }

    /// Replaces the zones that have resolvers of their own, and forgets what the earlier ones have answered.
    pub(crate) fn set_zones(&self, zones: BTreeMap<String, Vec<SocketAddr>>) {
        let zones = zones
            .into_iter()
            .filter_map(|(zone, servers)| Some((Name::parse(&zone)?, UpstreamResolver::all(servers))));
        *lock(&self.zones) = zones.collect();
        *lock(&self.cache) = ResponseCache::default();
    }

    /// A cached response that has not expired.
    pub(crate) fn cached(&self, question: &UpstreamQuery) -> Option<Arc<UpstreamResponse>> {
        lock(&self.cache).get(question, Instant::now())
    }

    pub(crate) fn waiting_clients(&self) -> usize {
        self.waiting.held()
    }

    /// Asks the upstream resolvers. Returns `None` if none responds, and at once if the tenant has used up its share.
    pub(crate) async fn resolve(
        &self,
        question: UpstreamQuery,
        tenant: &str,
    ) -> Option<Arc<UpstreamResponse>> {
        if let Some(response) = self.cached(&question) {
            return Some(response);
        }
        let _permit = self.waiting.try_take(tenant, 1).ok()?;
        let request = self.join_or_start(&question, tenant)?;
        let pending = request.response.get_or_init(|| self.ask_upstreams(&question, tenant));
        let response = timeout(CLIENT_TIMEOUT, pending).await.ok().cloned().flatten();
        let mut in_flight = lock(&self.in_flight);
        if in_flight.get(&question).is_some_and(|current| Arc::ptr_eq(current, &request)) {
            in_flight.remove(&question);
        }
        response
    }

    /// Joins the upstream request for a query, or starts one. Returns `None` if too many clients
    /// wait for it, or the tenant has too many requests.
    fn join_or_start(&self, question: &UpstreamQuery, tenant: &str) -> Option<Arc<SharedRequest>> {
        let mut in_flight = lock(&self.in_flight);
        if let Some(request) = in_flight.get(question) {
            // The table holds one of the references.
            return (Arc::strong_count(request) <= MAX_CLIENTS_PER_QUERY).then(|| Arc::clone(request));
        }
        let _permit = self.requests.try_take(tenant, 1).ok()?;
        let request = Arc::new(SharedRequest { response: OnceCell::new(), _permit });
        in_flight.insert(question.clone(), Arc::clone(&request));
        Some(request)
    }

    /// Tries the resolvers in order, and once more if none responds. Returns a refusal or failure
    /// only if no resolver has a better response.
    async fn ask_upstreams(&self, question: &UpstreamQuery, tenant: &str) -> Option<Arc<UpstreamResponse>> {
        let upstreams = self.upstreams_for(&question.name);
        let mut pending = FuturesUnordered::new();
        for round in 1..=ROUNDS {
            let mut fallback = None;
            for (position, upstream) in in_order(&upstreams).into_iter().enumerate() {
                pending.push(upstream.ask(question));
                let is_last_hope = round == ROUNDS && position + 1 == upstreams.len() && fallback.is_none();
                let turn = timeout(if is_last_hope { CLIENT_TIMEOUT } else { TURN_TIME }, pending.next());
                let Ok(Some(outcome)) = upstream.judge_during(turn, upstreams.len() > 1).await else {
                    tracing::debug!(upstream = %upstream.address, "no response yet");
                    continue;
                };
                match outcome {
                    Ok(response) if response.is_final() => {
                        let response = Arc::new(response);
                        lock(&self.cache).insert(question.clone(), Arc::clone(&response), tenant);
                        return Some(response);
                    }
                    // A truncated response is better than a failure.
                    Ok(_)
                        if fallback
                            .as_ref()
                            .is_some_and(|fallback: &Arc<UpstreamResponse>| fallback.is_truncated()) => {}
                    Ok(response) => fallback = Some(Arc::new(response)),
                    Err(error) => {
                        tracing::debug!(upstream = %upstream.address, %error, "the upstream query failed");
                    }
                }
            }
            if fallback.is_some() {
                return fallback;
            }
        }
        None
    }

    /// The resolvers of the nearest zone. If they fail, no other one learns of the name.
    fn upstreams_for(&self, name: &[u8]) -> Arc<[UpstreamResolver]> {
        let zones = lock(&self.zones);
        let nearest =
            zones.iter().filter(|(zone, _)| zone.contains(name)).max_by_key(|(zone, _)| zone.wire().len());
        nearest.map_or_else(|| lock(&self.host_upstreams).clone(), |(_, upstreams)| upstreams.clone())
    }
}

/// The resolvers, with those that responded last time first.
fn in_order(upstreams: &[UpstreamResolver]) -> Vec<&UpstreamResolver> {
    let now = Instant::now();
    let mut upstreams = Vec::from_iter(upstreams);
    upstreams.sort_by_key(|upstream| upstream.is_avoided(now));
    upstreams
}

impl UpstreamResolver {
    fn all(addresses: Vec<SocketAddr>) -> Arc<[Self]> {
        addresses
            .into_iter()
            .map(|address| Self {
                address,
                avoided_until: Mutex::default(),
                responded_at: Mutex::default(),
                probe_turn: tokio::sync::Mutex::default(),
            })
            .collect()
    }

    fn is_avoided(&self, now: Instant) -> bool {
        lock(&self.avoided_until).is_some_and(|until| now < until)
    }

    /// Avoids the resolver if it responds to nothing meanwhile. Otherwise one tenant's dead names would send the queries
    /// of all others to a second choice, which may not know their private names.
    async fn judge_during<T>(&self, turn: impl Future<Output = T>, has_alternative: bool) -> T {
        let asked_at = Instant::now();
        let probe = async {
            sleep(PROBE_DELAY).await;
            Box::pin(self.probe_if_silent_since(asked_at)).await;
            std::future::pending::<Infallible>().await
        };
        let outcome = tokio::select! {
            outcome = turn => outcome,
            never = probe, if has_alternative => match never {},
        };
        *lock(&self.avoided_until) = self.is_silent_since(asked_at).then(|| Instant::now() + AVOID_TIME);
        outcome
    }

    fn is_silent_since(&self, since: Instant) -> bool {
        lock(&self.responded_at).is_none_or(|time| time < since)
    }

    async fn probe_if_silent_since(&self, since: Instant) {
        let turn = self.probe_turn.lock().await;
        if !self.is_silent_since(since) {
            return;
        }
        let probe = UpstreamQuery::probe();
        let pass_turn = async move {
            sleep(PROBE_SPACING).await;
            drop(turn);
        };
        let _ = tokio::join!(self.ask(&probe), pass_turn);
    }

    async fn ask(&self, question: &UpstreamQuery) -> Result<UpstreamResponse, ExchangeError> {
        let response = exchange::send_query(self.address, question).await?;
        *lock(&self.responded_at) = Some(Instant::now());
        Ok(response)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
