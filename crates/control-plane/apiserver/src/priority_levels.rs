//! API Priority and Fairness: FlowSchemas sort requests into priority levels, and each level has its
//! share of this master's seats.
//!
//! A stored object that is invalid, or names no valid level, has no effect. A request that matches no
//! schema goes to the level `catch-all`.

mod flow_schema;
mod priority_level;
mod seat_pool;

use std::collections::HashMap;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use http::{HeaderName, HeaderValue};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table;
use xebec_model::flow_schema::spec::priority_level_configuration;
use xebec_state::State;
use xebec_validation::validation_of;

use self::flow_schema::FlowSchema;
use self::priority_level::PriorityLevel;
use self::seat_pool::{Seat, SeatPool};
use crate::compilation_cache::CompilationCache;
use crate::store::lookup;
use crate::system_objects::default_flows;
use crate::{AccessRequest, MASTERS_GROUP, RequestContext, Store, User};

const SCHEMAS: &str = "flowcontrol.apiserver.k8s.io/flowschemas";
const LEVELS: &str = "flowcontrol.apiserver.k8s.io/prioritylevelconfigurations";
const SCHEMA_HEADER: HeaderName = HeaderName::from_static("x-kubernetes-pf-flowschema-uid");
const LEVEL_HEADER: HeaderName = HeaderName::from_static("x-kubernetes-pf-prioritylevel-uid");
/// A request waits for a seat for at most a quarter of its timeout.
const WAIT_DIVISOR: u32 = 4;

/// The schemas and levels of a state.
struct FairnessPolicy {
    /// In matching order, each with the index of its level.
    schemas: Vec<(FlowSchema, usize)>,
    catch_all: usize,
    pool: Arc<SeatPool>,
}

impl FairnessPolicy {
    /// Changed levels get a new pool. Requests in the previous one finish there.
    fn compile(state: &State, seats: usize, previous: Option<&Self>) -> Self {
        let mut objects: Vec<Object> = valid_objects(state, LEVELS).collect();
        let default = default_flows::catch_all_level();
        let catch_all =
            objects.iter().position(|level| level.name() == default.name()).unwrap_or_else(|| {
                objects.push(default);
                objects.len() - 1
            });
        let indexes: HashMap<&str, usize> = objects.iter().map(Object::name).zip(0..).collect();
        let with_level = |schema: Object| {
            let level = indexes.get(priority_level_configuration::NAME.get(&schema))?;
            Some((FlowSchema::from_object(&schema)?, *level))
        };
        let mut schemas: Vec<_> = valid_objects(state, SCHEMAS).filter_map(with_level).collect();
        // The sort is stable, so the name breaks a tie.
        schemas.sort_by_key(|(schema, _)| schema.matching_precedence);
        let levels = PriorityLevel::divide(&objects, seats);
        let pool = previous.map(|previous| previous.pool.clone()).filter(|pool| pool.levels() == levels);
        Self { schemas, catch_all, pool: pool.unwrap_or_else(|| SeatPool::new(levels)) }
    }

    fn classify(&self, user: &User, request: &AccessRequest<'_>) -> Option<&(FlowSchema, usize)> {
        self.schemas.iter().find(|(schema, _)| schema.matches(user, request))
    }
}

fn valid_objects<'a>(state: &'a State, resource: &'a str) -> impl Iterator<Item = Object> + 'a {
    let row = resource_table::by_storage_name(resource).expect("a built-in kind");
    lookup::list(state, resource, None).filter(|object| validation_of(row).validate(object).is_empty())
}

/// Gives out the seats of this master.
pub(crate) struct PriorityLevels {
    store: Arc<dyn Store>,
    seats: usize,
    policy: CompilationCache<FairnessPolicy>,
}

impl PriorityLevels {
    pub(crate) fn new(store: Arc<dyn Store>, seats: usize) -> Self {
        Self { store, seats, policy: CompilationCache::default() }
    }

    fn fairness_policy(&self) -> Arc<FairnessPolicy> {
        let state = self.store.state();
        let compile = |previous: Option<&_>| FairnessPolicy::compile(&state, self.seats, previous);
        self.policy.get(&state, &[SCHEMAS, LEVELS], compile)
    }

    /// The nominal seats, the running and the waiting requests of each level.
    pub(crate) fn loads(&self) -> Vec<(String, [usize; 3])> {
        self.fairness_policy().pool.loads()
    }

    /// The response headers that tell a client how its request was classified.
    pub(crate) fn flow_headers(
        &self,
        user: &User,
        request: &AccessRequest<'_>,
    ) -> Option<[(HeaderName, HeaderValue); 2]> {
        let policy = self.fairness_policy();
        let (schema, level) = policy.classify(user, request)?;
        let level = &policy.pool.levels()[*level];
        Some([(SCHEMA_HEADER, schema.uid.parse().ok()?), (LEVEL_HEADER, level.uid.parse().ok()?)])
    }

    /// Waits for a seat, unless the request is exempt. `system:masters` always is, so that no
    /// configuration locks out the administrators or the masters' own loops.
    pub(crate) async fn acquire_seat(
        &self,
        ctx: &RequestContext,
        request: &AccessRequest<'_>,
    ) -> Result<Option<Seat>, ApiError> {
        if ctx.user.is_in(MASTERS_GROUP) {
            return Ok(None);
        }
        let policy = self.fairness_policy();
        let (index, flow) = match policy.classify(&ctx.user, request) {
            Some((schema, level)) => {
                (*level, (schema.uid.as_str(), schema.distinguisher(&ctx.user, request)))
            }
            None => (policy.catch_all, ("", ctx.user.name.as_str())),
        };
        let level = &policy.pool.levels()[index];
        if level.is_exempt {
            return Ok(None);
        }
        let flow = BuildHasherDefault::<DefaultHasher>::default().hash_one(flow);
        let seat = policy.pool.acquire(index, flow, ctx.timeout / WAIT_DIVISOR).await;
        seat.map(Some).ok_or_else(|| {
            let message = format!("too many requests in priority level {:?}: try again later", level.name);
            ApiError::new(Reason::TooManyRequests, message)
        })
    }
}
