//! Turns what the compiler has found into the statuses that the Gateway API prescribes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;

use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value, json};
use xebec_model::well_known::GATEWAY_GROUP;
use xebec_service_routes::load_balancer::TransportPort;

use super::compiler::{CompiledGateways, CompiledRoute};
use super::listeners::{CompiledListener, INSECURE_FALLBACK};
use super::parents::{CompiledGateway, RouteParent, class_refusal};
use super::pod_ports::{MAX_PORTS, MAX_PORTS_PER_NAMESPACE};
use super::references::GatewayProblem;
use super::spec::{ClassSpec, GATEWAY_CONTROLLER, ListenerSetSpec, ObjectReference, read_spec};
use super::status::{GatewayStatus, MAX_ANCESTORS, StatusCondition};

const MAX_ADDRESSES: usize = 16;
const LISTENERS_NOT_VALID: &str = "ListenersNotValid";

/// The supported features, by their names in the conformance suite. The suite runs the tests of these.
const FEATURES: &str = "BackendTLSPolicy BackendTLSPolicySANValidation GRPCRoute GRPCRouteNamedRouteRule Gateway
    GatewayAddressEmpty GatewayBackendClientCertificate GatewayFrontendClientCertificateValidation
    GatewayFrontendClientCertificateValidationInsecureFallback GatewayHTTPListenerIsolation
    GatewayHTTPSListenerDetectMisdirectedRequests GatewayInfrastructure GatewayPort8080 GatewayStaticAddresses
    HTTPRoute HTTPRoute303RedirectStatusCode HTTPRoute307RedirectStatusCode HTTPRoute308RedirectStatusCode
    HTTPRouteBackendProtocolH2C HTTPRouteBackendProtocolWebSocket HTTPRouteBackendRequestHeaderModification
    HTTPRouteBackendTimeout HTTPRouteCORS HTTPRouteDestinationPortMatching HTTPRouteHostRewrite
    HTTPRouteMethodMatching HTTPRouteNamedRouteRule HTTPRouteParentRefPort HTTPRoutePathRedirect
    HTTPRoutePathRewrite HTTPRoutePortRedirect HTTPRouteQueryParamMatching HTTPRouteRequestMirror
    HTTPRouteRequestMultipleMirrors HTTPRouteRequestPercentageMirror HTTPRouteRequestTimeout
    HTTPRouteResponseHeaderModification HTTPRouteRetry HTTPRouteRetryBackendTimeout HTTPRouteRetryConnectionError
    HTTPRouteSchemeRedirect ListenerSet ReferenceGrant TCPRoute TLSRoute TLSRouteModeMixed TLSRouteModeTerminate
    UDPRoute";

/// Where clients reach a Gateway.
#[derive(Default)]
pub struct GatewayExposure {
    /// Its addresses.
    pub addresses: Vec<IpAddr>,
    /// Each port that has a port of the pods, with the reason if it is not open.
    pub ports: BTreeMap<TransportPort, Option<GatewayProblem>>,
}

/// The status of a GatewayClass, if it is one of this controller.
#[must_use]
pub fn class_status(class: &Object) -> Option<GatewayStatus> {
    let spec = read_spec::<ClassSpec>(class).filter(|spec| spec.controller_name == GATEWAY_CONTROLLER)?;
    let features = FEATURES.split_whitespace().map(|name| json!({"name": name})).collect();
    let conditions = vec![StatusCondition::unless("Accepted", class_refusal(&spec).as_ref())];
    Some(GatewayStatus {
        conditions,
        details: details([("supportedFeatures", features)]),
        ..GatewayStatus::default()
    })
}

/// The last status of a Gateway that is no longer served.
#[must_use]
pub fn abandoned_status() -> GatewayStatus {
    unserved_status(&GatewayProblem::new(
        "Pending",
        "no controller has taken this Gateway: check spec.gatewayClassName",
    ))
}

/// The last status of a ListenerSet that still reports listeners, although its Gateway is gone or abandoned. Any
/// other status may be that of another controller. `find_gateway` gets a namespace and a name.
pub fn orphaned_set_status(
    set: &Object,
    find_gateway: impl FnOnce(&str, &str) -> Option<Object>,
) -> Option<GatewayStatus> {
    let parent = read_spec::<ListenerSetSpec>(set)?.parent_ref;
    let gateway = find_gateway(parent.namespace.as_deref().unwrap_or(set.namespace()), &parent.name);
    let is_orphan = gateway.is_none_or(|it| {
        GatewayStatus::from_object(&it).first_problem() == abandoned_status().first_problem()
    });
    if !is_orphan || GatewayStatus::from_object(set).listeners.is_empty() {
        return None;
    }
    Some(unserved_status(&GatewayProblem::new(
        "ParentNotAccepted",
        "the Gateway does not exist or has no controller: check spec.parentRef",
    )))
}

fn unserved_status(problem: &GatewayProblem) -> GatewayStatus {
    GatewayStatus {
        conditions: ["Accepted", "Programmed"]
            .map(|kind| StatusCondition::unless(kind, Some(problem)))
            .into(),
        ..GatewayStatus::default()
    }
}

impl<'a> CompiledGateways<'a> {
    /// The statuses by uid. `expose` gets the namespace and the name of a Gateway.
    pub fn statuses(
        &self,
        expose: impl Fn(&str, &str) -> GatewayExposure,
    ) -> HashMap<&'a str, GatewayStatus> {
        let mut statuses = HashMap::from_iter(self.policy_statuses());
        for gateway in &self.gateways {
            let report = GatewayReport {
                gateway,
                overlapping: gateway.overlapping_names(),
                exposure: expose(&gateway.identity.namespace, &gateway.identity.name),
            };
            let Some((own, sets)) = gateway.parents.split_first() else { continue };
            statuses.insert(&own.identity.uid, report.gateway_status(own, sets));
            statuses.extend(sets.iter().map(|set| (set.identity.uid.as_str(), report.set_status(set))));
        }
        statuses.extend(self.routes.iter().map(|route| (route.identity.uid.as_str(), route_status(route))));
        statuses
    }

    /// The statuses of BackendTLSPolicies by uid. Each has an entry for every Gateway whose routes lead to
    /// its Services.
    fn policy_statuses(&self) -> impl Iterator<Item = (&'a str, GatewayStatus)> {
        let mut users = HashMap::<_, BTreeSet<usize>>::new();
        for route in &self.routes {
            for service in &route.rules.services {
                users
                    .entry(*service)
                    .or_default()
                    .extend(route.parents.iter().flat_map(|parent| &parent.gateway));
            }
        }
        self.policies.all.iter().filter_map(move |policy| {
            let targets = policy.spec.target_refs.iter().filter(|it| it.is_core("Service"));
            let gateways: BTreeSet<_> =
                targets.filter_map(|it| users.get(&it.target(policy.identity))).flatten().collect();
            let entries = gateways.iter().take(MAX_ANCESTORS).map(|index| {
                let gateway = self.gateways[**index].identity;
                let reference = ObjectReference {
                    group: GATEWAY_GROUP.to_owned(),
                    kind: gateway.kind.name().to_owned(),
                    name: gateway.name.clone(),
                    namespace: Some(gateway.namespace.clone()),
                    ..ObjectReference::default()
                };
                GatewayStatus {
                    ancestor_ref: Some(reference),
                    ..own_entry(policy.refusal.get(), policy.unresolved.get())
                }
            });
            let status = GatewayStatus { ancestors: Some(entries.collect()), ..GatewayStatus::default() };
            (!gateways.is_empty()).then_some((policy.identity.uid.as_str(), status))
        })
    }
}

fn route_status(route: &CompiledRoute<'_>) -> GatewayStatus {
    let rules = &route.rules;
    let invalid = rules.invalid.get();
    let entries = route.parents.iter().map(|parent| {
        let refusal = match &parent.gateway {
            Err(problem) => Some(problem),
            Ok(_) if rules.has_valid_rule => None,
            Ok(_) => invalid,
        };
        let mut entry = own_entry(refusal, rules.unresolved.get());
        if refusal.is_none()
            && let Some(GatewayProblem { reason, message }) = invalid
        {
            entry.conditions.push(StatusCondition::new(
                "PartiallyInvalid",
                true,
                reason,
                &format!("Dropped Rule {message}"),
            ));
        }
        GatewayStatus { parent_ref: Some(parent.reference.clone()), ..entry }
    });
    GatewayStatus { parents: Some(entries.collect()), ..GatewayStatus::default() }
}

/// This controller's entry in the status of a route or a policy.
fn own_entry(refusal: Option<&GatewayProblem>, unresolved: Option<&GatewayProblem>) -> GatewayStatus {
    let conditions = vec![
        StatusCondition::unless("Accepted", refusal),
        StatusCondition::unless("ResolvedRefs", unresolved),
    ];
    GatewayStatus {
        conditions,
        controller_name: Some(GATEWAY_CONTROLLER.to_owned()),
        ..GatewayStatus::default()
    }
}

struct GatewayReport<'b, 'a> {
    gateway: &'b CompiledGateway<'a>,
    exposure: GatewayExposure,
    overlapping: BTreeSet<(u16, &'a str)>,
}

impl GatewayReport<'_, '_> {
    fn gateway_status(&self, own: &RouteParent<'_>, sets: &[RouteParent<'_>]) -> GatewayStatus {
        let CompiledGateway { spec, refusal, unresolved, parents, .. } = self.gateway;
        let all = || parents.iter().flat_map(|parent| &parent.listeners);
        let accepted = match own.listeners.iter().find_map(|it| Some((&it.spec.name, it.rejection()?))) {
            Some((name, problem)) if refusal.is_none() => {
                let message = format!("listener {name}: {}", problem.message);
                StatusCondition::new(
                    "Accepted",
                    all().any(|it| it.rejection().is_none()),
                    LISTENERS_NOT_VALID,
                    &message,
                )
            }
            _ => StatusCondition::unless("Accepted", refusal.as_ref()),
        };
        let of_listeners = own
            .listeners
            .iter()
            .find_map(|it| it.unresolved.get())
            .map(|it| GatewayProblem::new("ListenersNotResolved", &it.message));
        let mut conditions = vec![
            accepted,
            StatusCondition::unless("Programmed", self.common_outage(all()).as_ref()),
            StatusCondition::unless("ResolvedRefs", unresolved.get().or(of_listeners.as_ref())),
        ];
        if all().filter_map(|it| spec.client_validation(it.spec.port)).any(|it| it.mode == INSECURE_FALLBACK)
        {
            conditions.push(StatusCondition::new(
                "InsecureFrontendValidationMode",
                true,
                "ConfigurationChanged",
                "clients need no valid certificate",
            ));
        }
        if spec.default_scope == "All" {
            conditions.push(StatusCondition::new(
                "DefaultGateway",
                false,
                "UnsupportedValue",
                "spec.defaultScope has no effect: give each route parentRefs",
            ));
        }
        let addresses = self
            .exposure
            .addresses
            .iter()
            .take(MAX_ADDRESSES)
            .map(|it| json!({"type": "IPAddress", "value": it}));
        let mut details = details([("addresses", addresses.collect())]);
        // The count is written only where ListenerSets are in use, because older CRDs lack its field.
        if !sets.is_empty() || !spec.allowed_listeners.namespaces.from.is_empty() {
            details.insert(
                "attachedListenerSets".to_owned(),
                sets.iter().filter(|set| self.set_refusal(set).is_none()).count().into(),
            );
        }
        GatewayStatus {
            conditions,
            listeners: self.listener_statuses(own),
            details,
            ..GatewayStatus::default()
        }
    }

    fn set_status(&self, set: &RouteParent<'_>) -> GatewayStatus {
        let refusal = self.set_refusal(set);
        let outage = refusal.clone().or_else(|| self.common_outage(set.listeners.iter()));
        let conditions = vec![
            StatusCondition::unless("Accepted", refusal.as_ref()),
            StatusCondition::unless("Programmed", outage.as_ref()),
        ];
        GatewayStatus { conditions, listeners: self.listener_statuses(set), ..GatewayStatus::default() }
    }

    fn set_refusal(&self, set: &RouteParent<'_>) -> Option<GatewayProblem> {
        if !set.is_allowed {
            return Some(GatewayProblem::new(
                "NotAllowed",
                "the Gateway does not admit this namespace: see its spec.allowedListeners",
            ));
        }
        if self.gateway.refusal.is_some() {
            return Some(GatewayProblem::new(
                "ParentNotAccepted",
                "the Gateway is not accepted: see its status",
            ));
        }
        (!set.listeners.iter().any(CompiledListener::is_valid))
            .then(|| GatewayProblem::new(LISTENERS_NOT_VALID, "no listener is valid: see status.listeners"))
    }

    fn listener_statuses(&self, parent: &RouteParent<'_>) -> Vec<GatewayStatus> {
        let statuses = parent.listeners.iter().map(|listener| {
            let mut conditions = vec![
                StatusCondition::unless("Accepted", listener.rejection()),
                StatusCondition::unless("Programmed", self.outage(listener).as_ref()),
                StatusCondition::unless("ResolvedRefs", listener.unresolved.get()),
            ];
            if let Some(conflict) = &listener.conflict {
                conditions.push(StatusCondition::new("Conflicted", true, conflict.reason, &conflict.message));
            }
            if self.overlapping.contains(&(listener.spec.port, &listener.spec.hostname)) {
                conditions.push(StatusCondition::new(
                    "OverlappingTLSConfig",
                    true,
                    "OverlappingHostnames",
                    "a client that reuses another listener's connection gets 421",
                ));
            }
            let kinds =
                listener.kinds.iter().map(|kind| json!({"group": GATEWAY_GROUP, "kind": kind.name()}));
            let details = details([
                ("supportedKinds", kinds.collect()),
                ("attachedRoutes", listener.attached_routes.into()),
            ]);
            GatewayStatus {
                name: Some(listener.spec.name.clone()),
                conditions,
                details,
                ..GatewayStatus::default()
            }
        });
        statuses.collect()
    }

    /// Why a listener serves nobody.
    fn outage(&self, listener: &CompiledListener<'_>) -> Option<GatewayProblem> {
        if let Some(conflict) = &listener.conflict {
            return Some(conflict.clone());
        }
        let unresolved = if listener.is_valid() { None } else { listener.unresolved.get() };
        if let Some(cause) = self.gateway.refusal.as_ref().or(listener.refusal.get()).or(unresolved) {
            return Some(GatewayProblem::new("Invalid", &cause.message));
        }
        self.exposure.ports.get(&listener.port()?).cloned().unwrap_or_else(|| {
            let limits = format!("{MAX_PORTS_PER_NAMESPACE} ports in a namespace and {MAX_PORTS} in all");
            Some(GatewayProblem::new("NoResources", format!("Gateways may have {limits}: remove listeners")))
        })
    }

    /// Why the first listener serves nobody. `None` if any of them serves.
    fn common_outage<'l>(
        &self,
        listeners: impl Iterator<Item = &'l CompiledListener<'l>>,
    ) -> Option<GatewayProblem> {
        listeners.map(|it| self.outage(it)).collect::<Option<Vec<_>>>()?.into_iter().next()
    }
}

fn details<const N: usize>(fields: [(&str, Value); N]) -> Map {
    fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}
