//! Finds the unhealthy objects and explains them as `xctl why` does, from the watches of the page.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use futures::future::join_all;
use tokio::runtime::Handle;
use tokio::time::{Instant, timeout};
use xebec_apimachinery::object::Object;
use xebec_ctl_core::Session;
use xebec_ctl_core::why::{STORAGE_KINDS, add_changes, explain_object, explain_with_logs};
use xebec_history::answers::ObjectChange;
use xebec_model::pod;
use xebec_traffic::TrafficReport;
use xebec_why::{ClusterFacts, Explanation, HOST_OWNERS};

use super::cluster_data::{Loaded, Unavailable};
use super::frame::{Kind, KindList, LIVE, PageFrame, RECENT};
use super::traffic;

/// The kinds that are checked, in the order in which problems are listed: causes before what they affect.
const SUBJECT_KINDS: [&str; 12] = [
    "nodes",
    "persistentvolumeclaims",
    "deployments",
    "statefulsets",
    "daemonsets",
    "replicasets",
    "cronjobs",
    "jobs",
    "pods",
    "services",
    "ingresses",
    "horizontalpodautoscalers",
];
const GATEWAY_KINDS: [&str; 2] =
    ["gateways.gateway.networking.k8s.io", "httproutes.gateway.networking.k8s.io"];
/// The kinds that explanations read, but that are not checked themselves.
const EVIDENCE_KINDS: [&str; 5] = ["configmaps", "secrets", "endpointslices", "ingressclasses", "events"];
/// What decides whether a call is allowed.
const POLICY_KINDS: [&str; 3] = ["networkpolicies", "namespaces", CLUSTER_POLICIES];
const CLUSTER_POLICIES: &str = "clusternetworkpolicies.policy.networking.k8s.io";
pub(super) const MAX_PROBLEMS: usize = 40;
/// How long an explanation waits for logs and changes. A log may be on a node that does not answer.
const DETAIL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long an explanation with its logs and changes is used.
const DETAIL_LIFETIME: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(super) struct Problem {
    pub(super) kind: Kind,
    pub(super) object: Arc<Object>,
    pub(super) explanation: Explanation,
    /// The recent change that the explanation names.
    pub(super) suspect_change: Option<ObjectChange>,
    found_at: Instant,
}

/// The lists that the user may see.
struct WatchedObjects {
    subjects: Vec<KindList>,
    evidence: Vec<KindList>,
    traffic: Arc<TrafficReport>,
    has_all_policies: bool,
}

/// The unhealthy objects among those that the user may list.
pub(super) fn find(frame: &PageFrame<'_>, namespace: &str) -> Loaded<Arc<Vec<Problem>>> {
    let watched = WatchedObjects::load(frame, namespace)?;
    frame.poll(namespace, LIVE, |session, before| {
        on_own_thread(survey(session.in_namespace(namespace), watched, before.unwrap_or_default()))
    })
}

/// What `xctl why` says of one object. It reads the watches if they have the kind, because that command would list
/// the namespace again at each poll.
pub(super) fn explain(frame: &PageFrame<'_>, kind: Kind, object: &Object) -> Loaded<Arc<Explanation>> {
    let is_watched =
        kind.custom.is_none() && SUBJECT_KINDS.iter().chain(&EVIDENCE_KINDS).any(|it| *it == kind.plural());
    let watched = if is_watched {
        match WatchedObjects::load(frame, object.namespace()) {
            Err(Unavailable::Absent(_)) => None,
            loaded => Some(loaded?),
        }
    } else {
        None
    };
    frame.poll(object.uid(), RECENT, |session, _| {
        let session = Session { namespace_is_forced: true, ..session.in_namespace_of(object) };
        let object = object.clone();
        on_own_thread(async move {
            let Some(watched) = watched else { return explain_object(&session, kind, object.name()).await };
            let mut facts = watched.facts(&session);
            add_changes(&session, Some(kind), object.name(), &mut facts).await;
            Ok(explain_with_logs(&session, facts, &object).await)
        })
    })
}

/// Runs a long computation on another thread, so that it does not delay rendering.
async fn on_own_thread<T: Send + 'static>(
    work: impl Future<Output = Result<T>> + Send + 'static,
) -> Result<T> {
    tokio::task::spawn_blocking(|| Handle::current().block_on(work)).await?
}

/// Finds the problems, and adds logs and changes to those that `before` has not explained lately.
async fn survey(
    session: Session,
    watched: WatchedObjects,
    before: Arc<Vec<Problem>>,
) -> Result<Vec<Problem>> {
    let mut facts = watched.facts(&session);
    let mut problems = watched.problems(&facts);
    let mut undetailed = Vec::new();
    for problem in &mut problems {
        match before
            .iter()
            .find(|it| it.object.uid() == problem.object.uid() && it.found_at.elapsed() < DETAIL_LIFETIME)
        {
            Some(known) => problem.clone_from(known),
            None => undetailed.push(problem),
        }
    }
    if !undetailed.is_empty() {
        let _ = timeout(DETAIL_TIMEOUT, add_changes(&session, None, "", &mut facts)).await;
    }
    let details: Vec<_> =
        undetailed.into_iter().map(|problem| add_details(&session, &facts, problem)).collect();
    join_all(details).await;
    Ok(problems)
}

async fn add_details(session: &Session, facts: &ClusterFacts, problem: &mut Problem) {
    if let Ok(better) =
        timeout(DETAIL_TIMEOUT, explain_with_logs(session, facts.clone(), &problem.object)).await
    {
        let suspect = facts.changes.iter().find(|change| Some(change.revision) == better.suspect_revision);
        problem.suspect_change = suspect.cloned();
        problem.explanation = better;
    }
}

impl WatchedObjects {
    fn load(frame: &PageFrame<'_>, namespace: &str) -> Loaded<Self> {
        let load = |words: &[&str]| -> Loaded<Vec<KindList>> {
            // Ask for every list before failing on one, so that all watches start at once.
            let lists: Vec<_> = words.iter().map(|word| frame.list(word, namespace)).collect();
            lists.into_iter().filter(|list| !matches!(list, Err(Unavailable::Absent(_)))).collect()
        };
        let subjects = load(&[&SUBJECT_KINDS[..], &GATEWAY_KINDS].concat());
        let evidence = load(&[&EVIDENCE_KINDS, &POLICY_KINDS[..], STORAGE_KINDS].concat());
        let traffic = traffic::recent(frame, namespace);
        // A kind that the cluster does not have hides nothing.
        let is_known = |word: &&str| frame.kind(word).is_err() || frame.list(word, namespace).is_ok();
        let has_all_policies = namespace.is_empty() && POLICY_KINDS.iter().all(is_known);
        // Pods are required: without them, finding no problem would prove nothing.
        frame.list("pods", namespace)?;
        Ok(Self { subjects: subjects?, evidence: evidence?, traffic: traffic?, has_all_policies })
    }

    fn facts(&self, session: &Session) -> ClusterFacts {
        let mut facts = ClusterFacts::new((session.now)(), None);
        for KindList { kind, objects } in self.subjects.iter().chain(&self.evidence) {
            facts.share_objects(kind.kind(), objects.clone());
        }
        facts.traffic = Some(self.traffic.clone());
        facts.has_all_policies = self.has_all_policies;
        let owners = facts
            .objects("ConfigMap")
            .find(|it| it.namespace() == "kube-system" && it.name() == HOST_OWNERS)
            .cloned();
        facts.host_owners = owners.unwrap_or_default().into();
        // With the pods of only one namespace, nodes would look emptier than they are. Leave them out, so that a pending
        // pod gets no wrong explanation.
        if !session.namespace.is_empty() && facts.objects("Pod").any(|pod| pod::node_name(pod).is_none()) {
            facts.remove_kind("Node");
        }
        facts
    }

    fn problems(&self, facts: &ClusterFacts) -> Vec<Problem> {
        let all = || {
            self.subjects
                .iter()
                .flat_map(|KindList { kind, objects }| objects.iter().map(move |object| (*kind, object)))
        };
        let uids: BTreeSet<&str> = all().map(|(_, object)| object.uid()).collect();
        // Skip an object whose owner is explained too.
        let is_covered = |object: &Object| object.controller_uid().is_some_and(|owner| uids.contains(owner));
        let explained = all().filter(|(_, object)| !is_covered(object)).map(|(kind, object)| Problem {
            kind,
            object: object.clone(),
            explanation: xebec_why::explain(facts, object),
            suspect_change: None,
            found_at: Instant::now(),
        });
        explained.filter(|problem| !problem.explanation.is_healthy()).take(MAX_PROBLEMS).collect()
    }
}
