//! The leader's loop for aggregation: it keeps the local APIServices, every `Available` condition, and the
//! ConfigMap that API servers authenticate by. Without a remote API it runs only when those objects change.

use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::DEFINITIONS;
use xebec_kinds::resource_table;
use xebec_state::State;

use super::availability::Availability;
use super::front_proxy::config_map_key;
use super::{API_SERVICES, RemoteApi, local_services};
use crate::store::{codec, lookup};
use crate::{ApiServer, DeleteOptions, RequestContext, Store, Target};

/// The time between the probes of remote APIs, and before a failed write is repeated.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// A new condition starts another pass. A server whose errors vary must not cause a stream of writes.
const MIN_PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The loop looks at the state at most this often, however many writes the cluster has.
const CHANGE_INTERVAL: Duration = Duration::from_millis(100);
/// The number of probes and writes at a time.
const MAX_CONCURRENT_STEPS: usize = 32;

type RegistrationStep<'a> = BoxFuture<'a, Result<(), ApiError>>;

/// Keeps the APIServices current until the future is dropped. Only the leader runs it.
pub fn maintain_api_services<'a>(server: &'a ApiServer, ctx: &'a RequestContext) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        loop {
            let seen = input_revisions(&server.state());
            let is_settled = sync_api_services(server, ctx).await;
            if !is_settled {
                tokio::time::sleep(MIN_PROBE_INTERVAL).await;
            }
            tokio::select! {
                () = inputs_changed(&**server.store(), seen) => {}
                () = tokio::time::sleep(PROBE_INTERVAL), if !is_settled => {}
            }
        }
    })
}

async fn inputs_changed(store: &dyn Store, seen: [u64; 3]) {
    let mut revisions = store.revisions();
    loop {
        tokio::time::sleep(CHANGE_INTERVAL).await;
        if input_revisions(&store.state()) != seen || revisions.changed().await.is_err() {
            return;
        }
    }
}

/// One pass. Returns whether nothing is left to probe or to repeat.
pub(crate) async fn sync_api_services(server: &ApiServer, ctx: &RequestContext) -> bool {
    let state = server.state();
    let remotes = server.aggregator().remote_apis(&state);
    let mut missing = local_services::desired(&server.kinds(&state));
    let mut steps: Vec<RegistrationStep<'_>> = vec![sync_config_map(server, ctx, &state).boxed()];
    for service in lookup::list(&state, API_SERVICES, None) {
        if missing.remove(service.name()).is_none() && local_services::follows_definition(&service) {
            steps.push(delete_api_service(server, ctx, service).boxed());
        } else {
            let remote = remotes.get(service.name()).map(AsRef::as_ref);
            steps.push(sync_availability(server, ctx, service, remote).boxed());
        }
    }
    steps.extend(missing.into_values().map(|service| server.apply_missing(ctx, service).boxed()));
    run_steps(steps).await && remotes.is_empty()
}

async fn sync_config_map(server: &ApiServer, ctx: &RequestContext, state: &State) -> Result<(), ApiError> {
    let caller = server.aggregator().caller.load_full();
    let Some(front_proxy) = &caller.front_proxy else { return Ok(()) };
    let stored = state.get(&config_map_key()).map(codec::decode).transpose()?;
    let desired = front_proxy.config_map(stored.clone());
    match stored {
        None => server.apply_missing(ctx, desired).await,
        Some(stored) if stored == desired => Ok(()),
        Some(_) => server.update(ctx, &target("configmaps", &desired), desired).await.map(drop),
    }
}

async fn delete_api_service(
    server: &ApiServer,
    ctx: &RequestContext,
    service: Object,
) -> Result<(), ApiError> {
    let options = DeleteOptions {
        resource_version: Some(service.resource_version().to_owned()),
        ..DeleteOptions::default()
    };
    server.delete(ctx, &target(API_SERVICES, &service), &options).await.map(drop)
}

async fn sync_availability(
    server: &ApiServer,
    ctx: &RequestContext,
    service: Object,
    remote: Option<&RemoteApi>,
) -> Result<(), ApiError> {
    let availability = match remote {
        // One lost probe must not take an API away from all of its users.
        Some(remote) if remote.outage.is_none() && remote.probe(server.outbound()).await.is_ok() => {
            Availability::passed()
        }
        Some(remote) => remote.probe(server.outbound()).await.err().unwrap_or_else(Availability::passed),
        None => Availability::from_violations(&service).unwrap_or_else(Availability::local),
    };
    let Some(changed) = availability.applied_to(&service, server.settings().clock.now()) else {
        return Ok(());
    };
    server.update(ctx, &target(API_SERVICES, &service).subresource("status"), changed).await.map(drop)
}

/// Returns whether all steps succeeded.
fn run_steps(steps: Vec<RegistrationStep<'_>>) -> BoxFuture<'_, bool> {
    let results = stream::iter(steps).buffer_unordered(MAX_CONCURRENT_STEPS);
    let succeeded = results.fold(true, |succeeded, result| {
        let result =
            result.inspect_err(|error| tracing::debug!(%error, "failed to register an API; will retry"));
        std::future::ready(succeeded && result.is_ok())
    });
    succeeded.boxed()
}

fn input_revisions(state: &State) -> [u64; 3] {
    let config_map = state.get(&config_map_key()).map_or(0, |entry| entry.revision);
    [state.changed_at(API_SERVICES), state.changed_at(DEFINITIONS), config_map]
}

fn target(storage_name: &str, object: &Object) -> Target {
    let row = resource_table::by_storage_name(storage_name).expect("a built-in resource");
    Target::object(row, object.namespace(), object.name())
}
