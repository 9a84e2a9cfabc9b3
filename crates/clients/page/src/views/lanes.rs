//! Arranges a namespace for the map: one lane for each workload, with the Services and entries that lead to it.

#![allow(clippy::disallowed_methods, reason = "the routes of the Gateway API are custom objects")]

use std::collections::{BTreeMap, BTreeSet};

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_json::Value;
use xebec_model::object::metadata::LABELS;
use xebec_model::{PodSpec, http_ingress_path, ingress, ingress_rule, pod, pod_template_spec, service};

use crate::cluster_data::{Loaded, Objects};
use crate::frame::{Kind, KindList, PageFrame, built_in};

const OWNER_KINDS: [&str; 6] =
    ["deployments", "statefulsets", "daemonsets", "cronjobs", "jobs", "replicasets"];
const ENTRY_KINDS: [&str; 3] =
    ["ingresses", "httproutes.gateway.networking.k8s.io", "grpcroutes.gateway.networking.k8s.io"];
/// The longest chain of owners that is followed: a pod, its ReplicaSet or Job, and the owner of that.
const MAX_OWNER_DEPTH: usize = 3;

/// An object with its kind.
#[derive(Clone, Copy)]
pub(super) struct KindObject<'a> {
    pub(super) kind: Kind,
    pub(super) object: &'a Object,
}

impl<'a> KindObject<'a> {
    fn pod(object: &'a Object) -> Self {
        Self { kind: built_in(pod::KIND), object }
    }
}

/// One row of the map.
#[derive(Default)]
pub(super) struct Lane<'a> {
    /// The Ingresses and routes through which requests enter.
    pub(super) entries: Vec<KindObject<'a>>,
    /// The names of the Services. They are not objects, because an entry may name one that does not exist.
    pub(super) services: Vec<&'a str>,
    pub(super) workload: Option<KindObject<'a>>,
    pub(super) pods: Vec<&'a Object>,
}

/// What the user may list of a namespace.
pub(super) struct NamespaceObjects {
    pods: Objects,
    owners: Vec<KindList>,
    entries: Vec<KindList>,
    pub(super) services: Option<Objects>,
}

impl NamespaceObjects {
    pub(super) fn load(frame: &PageFrame<'_>, namespace: &str) -> Loaded<Self> {
        let load = |word: &&str| frame.list(word, namespace).ok();
        Ok(Self {
            owners: OWNER_KINDS.iter().filter_map(load).collect(),
            entries: ENTRY_KINDS.iter().filter_map(load).collect(),
            services: frame.objects(built_in(service::KIND), namespace).ok(),
            pods: frame.objects(built_in(pod::KIND), namespace)?,
        })
    }

    /// The pods that a Service selects, or that belong to another object.
    pub(super) fn pods_of(&self, object: &Object) -> Vec<&Object> {
        let owners = self.owners_by_uid();
        let selector = if object.kind() == "Service" { selector(object) } else { None };
        let belongs = |pod: &&Object| match &selector {
            Some(selector) => selector.matches(pod),
            None => lineage(&owners, KindObject::pod(pod))
                .any(|it| it.object.controller_uid() == Some(object.uid())),
        };
        self.pods.iter().map(AsRef::as_ref).filter(belongs).collect()
    }

    /// The pods of the Services that an Ingress or a route leads to.
    pub(super) fn pods_behind(&self, entry: &Object) -> Vec<&Object> {
        let names = backends(entry);
        let services = self.services.iter().flatten().filter(|service| names.contains(service.name()));
        services.flat_map(|service| self.pods_of(service)).collect()
    }

    /// The names of the Services that select a pod.
    pub(super) fn services_of(&self, pod: &Object) -> BTreeSet<&str> {
        let selects = |service: &Object| selector(service).is_some_and(|it| it.matches(pod));
        self.services
            .iter()
            .flatten()
            .filter(|service| selects(service))
            .map(|service| service.name())
            .collect()
    }

    pub(super) fn lanes(&self) -> Vec<Lane<'_>> {
        let mut lanes = self.workload_lanes();
        let services = || self.services.iter().flatten();
        // Index the Services by the first label of their selector, so that a lane need not try all of them.
        let mut by_label = BTreeMap::<_, Vec<_>>::new();
        for (service, selector) in services().filter_map(|it| Some((it, selector(it)?))) {
            by_label
                .entry(service::spec::SELECTOR.get(service).next())
                .or_default()
                .push((service.name(), selector));
        }
        let routes: Vec<_> = flatten(&self.entries).map(|entry| (entry, backends(entry.object))).collect();
        for lane in &mut lanes {
            let template =
                lane.workload.and_then(|it| Some(pod::template_field(it.kind.kind())?.get(it.object)));
            let labels = match (lane.pods.first(), template) {
                (Some(pod), _) => LABELS.get(pod),
                (None, Some(template)) => pod_template_spec::metadata::LABELS.get(template),
                (None, None) => continue,
            };
            let candidates = labels.clone().filter_map(|label| by_label.get(&Some(label))).flatten();
            lane.services = candidates
                .filter(|(_, it)| it.matches_labels(labels.clone()))
                .map(|(name, _)| *name)
                .collect();
        }
        // A Service that selects no workload gets a lane of its own.
        let placed: BTreeSet<&str> = lanes.iter().flat_map(|lane| lane.services.iter().copied()).collect();
        let named: BTreeSet<&str> = services()
            .map(|it| it.name())
            .chain(routes.iter().flat_map(|(_, names)| names.iter().copied()))
            .collect();
        lanes.extend(named.difference(&placed).map(|name| Lane { services: vec![name], ..Lane::default() }));
        for lane in &mut lanes {
            let leading_here =
                routes.iter().filter(|(_, names)| lane.services.iter().any(|name| names.contains(name)));
            lane.entries = leading_here.map(|(entry, _)| *entry).collect();
        }
        // Lanes with an entry come first, and those with only a Service last.
        lanes.sort_by_key(|lane| {
            (lane.entries.is_empty(), lane.entries.is_empty() && lane.workload.is_none(), lane.name())
        });
        lanes
    }

    fn workload_lanes(&self) -> Vec<Lane<'_>> {
        let owners = self.owners_by_uid();
        let mut lanes = BTreeMap::<&str, Lane<'_>>::new();
        for member in flatten(&self.owners).chain(self.pods.iter().map(|pod| KindObject::pod(pod))) {
            let root = lineage(&owners, member).last().unwrap_or(member);
            let lane = lanes
                .entry(root.object.uid())
                .or_insert_with(|| Lane { workload: Some(root), ..Lane::default() });
            if member.kind.kind() == "Pod" {
                lane.pods.push(member.object);
            }
        }
        lanes.into_values().collect()
    }

    fn owners_by_uid(&self) -> BTreeMap<&str, KindObject<'_>> {
        flatten(&self.owners).map(|owner| (owner.object.uid(), owner)).collect()
    }
}

impl<'a> Lane<'a> {
    pub(super) fn name(&self) -> &'a str {
        self.workload
            .map(|workload| workload.object.name())
            .or(self.services.first().copied())
            .unwrap_or_default()
    }
}

/// The spec of a pod, or of the pods of a workload.
pub(super) fn pod_spec<'a>(KindObject { kind, object }: KindObject<'a>) -> Option<&'a PodSpec> {
    match kind.built_in_kind()? {
        "Pod" => Some(pod::SPEC.get(object)),
        other => Some(pod_template_spec::SPEC.get(pod::template_field(other)?.get(object))),
    }
}

/// The rules of an Ingress that lead to these Services, or the Gateways and hosts of a route.
pub(super) fn entry_details(entry: &Object, services: &[&str]) -> Vec<String> {
    let gateways = spec_items(entry, "parentRefs")
        .filter_map(|parent| Some(format!("Gateway {}", parent["name"].as_str()?)));
    let rules = ingress::spec::RULES.get(entry).flat_map(|rule| {
        let paths = ingress_rule::http::PATHS
            .get(rule)
            .filter(|path| services.contains(&http_ingress_path::backend::service::NAME.get(path)));
        paths.map(|path| [ingress_rule::HOST.get(rule), http_ingress_path::PATH.get(path)].concat())
    });
    gateways
        .chain(spec_items(entry, "hostnames").filter_map(Value::as_str).map(str::to_owned))
        .chain(rules)
        .collect()
}

/// The names of the Services in its own namespace that an entry leads to.
fn backends(entry: &Object) -> BTreeSet<&str> {
    let references = spec_items(entry, "rules").filter_map(|rule| rule["backendRefs"].as_array()).flatten();
    let is_local_service = |it: &&Value| {
        it["kind"].as_str().is_none_or(|kind| kind == "Service")
            && it["namespace"].as_str().is_none_or(|name| name == entry.namespace())
    };
    references
        .filter(is_local_service)
        .filter_map(|it| it["name"].as_str())
        .chain(xebec_why::backend_services(entry))
        .collect()
}

fn spec_items<'a>(object: &'a Object, field: &str) -> std::slice::Iter<'a, Value> {
    object.get(&["spec", field]).and_then(Value::as_array).map(|items| items.iter()).unwrap_or_default()
}

fn selector(service: &Object) -> Option<LabelSelector> {
    let pairs = service::spec::SELECTOR.get(service);
    if pairs.is_empty() { None } else { Some(LabelSelector::from_pairs(pairs)) }
}

fn flatten(lists: &[KindList]) -> impl Iterator<Item = KindObject<'_>> {
    lists.iter().flat_map(|list| list.objects.iter().map(|object| KindObject { kind: list.kind, object }))
}

/// An object, and its known owners from the nearest on.
fn lineage<'a>(
    owners: &BTreeMap<&'a str, KindObject<'a>>,
    first: KindObject<'a>,
) -> impl Iterator<Item = KindObject<'a>> {
    std::iter::successors(Some(first), |it| owners.get(it.object.controller_uid()?).copied())
        .take(MAX_OWNER_DEPTH)
}
