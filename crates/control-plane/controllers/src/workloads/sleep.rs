//! Puts unused Deployments and StatefulSets to sleep, and wakes them. [`xebec_sleep`] has the states.
//!
//! Falling asleep has two steps. First the pods leave their Services, and new connections wait. The pods end only some
//! seconds later. A connection that has slipped in before the first step is reported by then, and wakes the workload
//! with the pods that it has.

pub(crate) mod sleepers;

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ordinals::split_ordinal;
use xebec_model::service::{is_headless, spec};
use xebec_model::sleep_names::{ASLEEP, CANNOT_SLEEP, CANNOT_WAKE, SLEEP_AFTER};
use xebec_model::workload::status;
use xebec_model::{TrafficPolicy, pod, service_port, stateful_set};
use xebec_sleep::{DRAIN_TIME, SleepState, sleep_after, unused_time};

use crate::controller::{Controller, ObjectKey};
use crate::network::endpoint_slice::selector;
use crate::plan::Plan;
use crate::resources::{DEPLOYMENTS, PODS, SERVICES, STATEFUL_SETS};
use crate::view::ClusterView;
use crate::{conditions, pods, workloads};

const COMPONENT: &str = "sleep-controller";
/// How long the proxies get to find a new leader, before their silence means that nothing is used.
const RECONNECT_TIME: Duration = Duration::from_secs(10);
/// How often a workload that cannot sleep is looked at again.
const OBSTACLE_INTERVAL: Duration = Duration::from_secs(60);

/// The controller of sleep.
pub(crate) struct Sleep;

impl Controller for Sleep {
    fn name(&self) -> &'static str {
        "sleep"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            DEPLOYMENTS | STATEFUL_SETS => {
                let is_concerned =
                    object.annotation(SLEEP_AFTER).is_some() || SleepState::find(object).is_some();
                Vec::from_iter(is_concerned.then(|| key_of(object)))
            }
            SERVICES => {
                let previous = view.previous(SERVICES, object.namespace(), object.name());
                let versions = previous.iter().chain([object]);
                versions.flat_map(|service| sleepers::behind(view, service)).map(|it| key_of(&it)).collect()
            }
            PODS => sleepers::sleeping_owner(view, object).iter().map(key_of).collect(),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let Some(workload) = view.get(&key.resource, &key.namespace, &key.name) else { return plan };
        match sleep_after(&workload) {
            Some(sleep_after) => SleepRound { view, workload: &workload, sleep_after, now }.sync(&mut plan),
            None if SleepState::find(&workload).is_some() => {
                let mut new = workload.clone();
                conditions::remove(&mut new, ASLEEP);
                plan.update_status(&workload, new);
            }
            None => {}
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        [DEPLOYMENTS, STATEFUL_SETS].into_iter().flat_map(|resource| view.object_keys(resource)).collect()
    }
}

fn key_of(workload: &Object) -> ObjectKey {
    ObjectKey::from_object(
        if workload.kind() == "Deployment" { DEPLOYMENTS } else { STATEFUL_SETS },
        workload,
    )
}

/// One look at a workload that may sleep.
struct SleepRound<'a> {
    view: &'a dyn ClusterView,
    workload: &'a Object,
    sleep_after: Duration,
    now: Timestamp,
}

impl SleepRound<'_> {
    fn sync(&self, plan: &mut Plan) {
        let Self { view, workload, now, .. } = *self;
        let mut wake = |cause: &str| {
            self.enter(SleepState::Awake { used_at: now }, plan);
            plan.record(COMPONENT, workload, "Woken", format!("Woken by {cause}"));
        };
        let services = sleepers::services_of(view, workload);
        let obstacle = self.find_obstacle(&services);
        match SleepState::find(workload) {
            None => self.enter(SleepState::Awake { used_at: now }, plan),
            Some(SleepState::Waking) => wake("a connection"),
            Some(SleepState::Asleep { .. }) if !self.is_observed() => wake("a change of its spec"),
            Some(SleepState::Asleep { .. }) if obstacle.is_some() => wake("a change of its Services"),
            Some(SleepState::Asleep { since }) => {
                if self.has_come(since.saturating_add(DRAIN_TIME).unwrap_or(now), plan) {
                    self.end_pods(plan);
                }
            }
            // A Service is often created a moment after its workload, so nothing is reported before the pods are ready.
            Some(SleepState::Awake { .. }) if !self.is_settled() => {}
            Some(SleepState::Awake { used_at }) => {
                let pods = self.pods();
                // The status lags behind a pod that is ready only between its crashes.
                if !pods.iter().filter(|pod| pod::is_active(pod)).all(pod::is_ready) {
                    return;
                }
                if let Some(cause) = obstacle.or_else(|| self.find_service_of_single_pods(&pods, &services)) {
                    plan.warn_once(
                        view,
                        COMPONENT,
                        workload,
                        CANNOT_SLEEP,
                        format!("It stays awake, because {cause}"),
                    );
                    return plan.requeue(OBSTACLE_INTERVAL);
                }
                for message in services.iter().filter_map(describe_blind_spot) {
                    plan.warn_once(view, COMPONENT, workload, CANNOT_WAKE, message);
                }
                if self.has_come(self.bedtime(used_at, &pods), plan) {
                    self.enter(SleepState::Asleep { since: now }, plan);
                    plan.record(COMPONENT, workload, "FellAsleep", "Nobody has connected to it".to_owned());
                }
            }
        }
    }

    /// Why the Services of its template could not wake it.
    fn find_obstacle(&self, services: &[Object]) -> Option<String> {
        if let Some(service) = services.iter().find(|service| sleepers::is_bound_to_nodes(service)) {
            return Some(format!("Service {} has the internalTrafficPolicy Local", service.name()));
        }
        (!services.iter().any(|service| self.is_woken_by(service))).then(|| {
            format!(
                "no connection could wake it: it needs a Service with a ClusterIP and a TCP port, which selects at \
                 most {} workloads that sleep",
                sleepers::MAX_PER_SERVICE
            )
        })
    }

    /// A Service that selects by a label of single pods, such as their ordinal, selects nothing while they are gone.
    fn find_service_of_single_pods(&self, pods: &[Object], of_template: &[Object]) -> Option<String> {
        pods.iter().find_map(|pod| {
            let service = self.view.candidate_services(pod).into_iter().find(|service| {
                selector(service).is_some_and(|selector| selector.matches(pod))
                    && of_template.iter().all(|known| known.uid() != service.uid())
            })?;
            Some(format!("Service {} selects its pods by a label that their template lacks", service.name()))
        })
    }

    fn enter(&self, state: SleepState, plan: &mut Plan) {
        let mut new = self.workload.clone();
        state.write_to(&mut new);
        plan.update_status(self.workload, new);
    }

    /// Whether a time has come, and the proxies have had a leader to report to. If not, the plan waits for that.
    fn has_come(&self, time: Timestamp, plan: &mut Plan) -> bool {
        let due = time.max(self.view.listening_since().saturating_add(RECONNECT_TIME).unwrap_or(time));
        if self.now < due {
            plan.requeue_at(due, self.now);
        }
        self.now >= due
    }

    /// When it has surely been unused for long enough. The time of its start does not count.
    fn bedtime(&self, used_at: Timestamp, pods: &[Object]) -> Timestamp {
        let idle_since = pods.iter().filter_map(pods::ready_since).fold(used_at, Timestamp::max);
        idle_since.saturating_add(unused_time(self.sleep_after)).unwrap_or(Timestamp::MAX)
    }

    fn is_observed(&self) -> bool {
        status::OBSERVED_GENERATION.get(self.workload) >= self.workload.generation()
    }

    /// Only a workload that works falls asleep. Its status then stays as it is, and must hide no failure.
    fn is_settled(&self) -> bool {
        let workload = self.workload;
        let desired = workloads::replicas(workload);
        let mut counts = vec![status::REPLICAS, status::READY_REPLICAS, status::AVAILABLE_REPLICAS];
        // Pods below a partition return with their old template. Any other old pod would be upgraded by its sleep.
        if stateful_set::spec::update_strategy::rolling_update::PARTITION.get(workload) == 0 {
            counts.push(status::UPDATED_REPLICAS);
        }
        desired > 0
            && self.is_observed()
            && !workload.is_terminating()
            && counts.iter().all(|count| count.get(workload) == desired)
    }

    fn is_woken_by(&self, service: &Object) -> bool {
        !is_headless(service)
            && !service.is_terminating()
            && spec::PORTS.get(service).any(is_tcp)
            && sleepers::behind(self.view, service).iter().any(|listed| listed.uid() == self.workload.uid())
    }

    fn pods(&self) -> Vec<Object> {
        let owned = self.view.owned_by(self.workload.uid());
        let sets = owned.iter().filter(|it| it.kind() == "ReplicaSet");
        let mut pods = Vec::from_iter(sets.flat_map(|set| self.view.owned_by(set.uid())));
        pods.extend(owned);
        pods.retain(|it| it.kind() == "Pod" && it.namespace() == self.workload.namespace());
        pods
    }

    /// A StatefulSet that starts its pods in order ends them one at a time, the last first. Its claims stay.
    fn end_pods(&self, plan: &mut Plan) {
        let mut pods = self.pods();
        if stateful_set::spec::POD_MANAGEMENT_POLICY.text(self.workload) == "OrderedReady" {
            let ordinal = |pod: &Object| split_ordinal(pod.name()).map(|(_, ordinal)| ordinal);
            pods = pods.into_iter().max_by_key(ordinal).into_iter().collect();
        }
        pods.iter().for_each(|pod| plan.delete(PODS, pod));
    }
}

fn is_tcp(port: &xebec_model::ServicePort) -> bool {
    matches!(service_port::PROTOCOL.text(port), "" | "TCP")
}

/// Says which clients of a Service a sleeping workload would fail.
fn describe_blind_spot(service: &Object) -> Option<String> {
    let name = service.name();
    let is_local = spec::EXTERNAL_TRAFFIC_POLICY.is(service, TrafficPolicy::Local);
    if is_headless(service) {
        Some(format!("Clients of the headless Service {name} neither wake it nor keep it awake"))
    } else if !spec::PORTS.get(service).all(is_tcp) {
        Some(format!("Clients of the UDP ports of Service {name} neither wake it nor keep it awake"))
    } else {
        is_local.then(|| format!("Service {name} has the externalTrafficPolicy Local, so a waiting client is refused if the pod starts on another node"))
    }
}

#[cfg(test)]
mod tests;
