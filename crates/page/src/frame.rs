//! One rendering of a page: its route, and the questions that several views ask of the cluster.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::Zoned;
use serde_json::{Value, json};
use xebec_api::object::Object;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::{BuiltInKind, pod, self_subject_review, subject_access_review};
use xebec_rpc::v1::DiscoverResponse;
use xebec_session::resource_arg::{first_versions, resolve_among};
use xebec_session::reviews::create_review;
use xebec_session::{Session, without_managed_fields};

use super::cluster_data::{ClusterData, Loaded, Objects, Unavailable};
use super::route::Route;

/// How old a polled value may get.
pub(super) const LIVE: Duration = Duration::from_secs(1);
pub(super) const RECENT: Duration = Duration::from_secs(3);
pub(super) const STABLE: Duration = Duration::from_secs(30);

pub(super) type Kind = &'static Resource;
/// By kind and namespace.
type KnownNames = BTreeMap<(String, String), Option<BTreeSet<String>>>;

pub(super) struct PageFrame<'a> {
    data: &'a Arc<ClusterData>,
    pub(super) route: &'a Route,
    pub(super) now: Zoned,
    /// Something that the page shows has not arrived yet.
    pub(super) is_loading: Cell<bool>,
    names: RefCell<KnownNames>,
}

struct DiscoveredKinds {
    response: DiscoverResponse,
    custom: Vec<Kind>,
}

impl<'a> PageFrame<'a> {
    pub(super) fn new(data: &'a Arc<ClusterData>, route: &'a Route) -> Self {
        Self {
            data,
            route,
            now: data.session.local_time(),
            is_loading: Cell::new(false),
            names: RefCell::default(),
        }
    }

    pub(super) fn seconds(&self) -> i64 {
        self.now.timestamp().as_second()
    }

    /// The namespace of the kubeconfig.
    pub(super) fn home_namespace(&self) -> &'a str {
        &self.data.session.namespace
    }

    /// The chosen namespace. `""` is all of them, for a user who may see that much.
    pub(super) fn namespace(&self) -> Loaded<&'a str> {
        match self.route.get("ns") {
            "" if !self.check("list", built_in(pod::KIND), ["", "", ""])? => Ok(self.home_namespace()),
            chosen => Ok(chosen),
        }
    }

    /// See [`ClusterData::poll`].
    pub(super) fn poll<T: Any + Send + Sync, F>(
        &self,
        key: &str,
        interval: Duration,
        fetch: impl FnOnce(Session, Option<Arc<T>>) -> F,
    ) -> Loaded<Arc<T>>
    where
        F: Future<Output = anyhow::Result<T>> + Send + 'static,
    {
        self.note(self.data.poll(key, interval, fetch))
    }

    /// Asks for the right first, since the masters log each refusal.
    pub(super) fn objects(&self, kind: Kind, namespace: &str) -> Loaded<Objects> {
        let namespace = if kind.namespaced { namespace } else { "" };
        if self.check("list", kind, [namespace, "", ""])? && self.check("watch", kind, [namespace, "", ""])? {
            self.note(self.data.objects(kind, namespace))
        } else {
            Err(Unavailable::Absent(format!("You may not list and watch {} here.", kind.plural())))
        }
    }

    /// Whether an object certainly does not exist.
    pub(super) fn lacks(&self, kind: Kind, namespace: &str, name: &str) -> bool {
        let mut known = self.names.borrow_mut();
        let list =
            || Some(self.objects(kind, namespace).ok()?.iter().map(|it| it.name().to_owned()).collect());
        known
            .entry((kind.qualified_name(), namespace.to_owned()))
            .or_insert_with(list)
            .as_ref()
            .is_some_and(|all| !all.contains(name))
    }

    /// The object of an object's view.
    pub(super) fn subject(&self) -> Loaded<(Kind, Arc<Object>)> {
        let kind = self.kind(self.route.get("kind"))?;
        let [namespace, name] = ["ns", "name"].map(|it| self.route.get(it).to_owned());
        let key = format!("{} {namespace} {name}", kind.qualified_name());
        let get = |session: Session, _| async move {
            Ok(without_managed_fields(session.client.get(kind, &namespace, &name).await?))
        };
        Ok((kind, self.poll(&key, LIVE, get)?))
    }

    pub(super) fn may(&self, verb: &str, kind: Kind, namespace_name_and_part: [&str; 3]) -> bool {
        self.check(verb, kind, namespace_name_and_part).unwrap_or(false)
    }

    fn check(&self, verb: &str, kind: Kind, [namespace, name, subresource]: [&str; 3]) -> Loaded<bool> {
        let spec = json!({"resourceAttributes": {"verb": verb, "group": kind.group(), "resource": kind.plural(),
            "subresource": subresource, "namespace": if kind.namespaced { namespace } else { "" }, "name": name}});
        let allowed = self.poll(&spec.to_string(), STABLE, |session, before: Option<Arc<bool>>| async move {
            match (
                create_review(&session, "authorization.k8s.io", "selfsubjectaccessreviews", spec).await,
                before,
            ) {
                // An outage must not take the last picture away.
                (Err(_), Some(before)) => Ok(*before),
                (review, _) => Ok(subject_access_review::status::ALLOWED.get(&review?)),
            }
        });
        allowed.map(|allowed| *allowed)
    }

    /// Fails while no master answers.
    pub(super) fn user(&self) -> Loaded<Arc<String>> {
        self.poll("user", RECENT, |session, _| async move {
            let review =
                create_review(&session, "authentication.k8s.io", "selfsubjectreviews", Value::Null).await?;
            Ok(self_subject_review::status::user_info::USERNAME.get(&review).to_owned())
        })
    }

    pub(super) fn kind(&self, word: &str) -> Loaded<Kind> {
        resolve_among(word, &[]).or_else(|_| {
            resolve_among(word, &self.custom_kinds()?).map_err(|error| Unavailable::Absent(error.to_string()))
        })
    }

    pub(super) fn all_kinds(&self) -> Loaded<Vec<Kind>> {
        Ok(resource_table::all().iter().map(AsRef::as_ref).chain(self.custom_kinds()?).collect())
    }

    fn custom_kinds(&self) -> Loaded<Vec<Kind>> {
        let discover = |session: Session, before: Option<Arc<DiscoveredKinds>>| async move {
            let response = session.client.discover().await?;
            // Rows are never freed, so they are made only after a change.
            let custom = match before.filter(|before| before.response == response) {
                Some(before) => before.custom.clone(),
                None => {
                    first_versions(Session { custom_kinds: Arc::default(), ..session }.custom_rows().await?)
                }
            };
            Ok(DiscoveredKinds { response, custom })
        };
        Ok(self.poll("", STABLE, discover)?.custom.clone())
    }

    fn note<T>(&self, loaded: Loaded<T>) -> Loaded<T> {
        loaded.inspect_err(|why| self.is_loading.set(self.is_loading.get() || *why == Unavailable::Loading))
    }
}

pub(super) fn built_in(kind: BuiltInKind) -> Kind {
    resource_table::stored_kind(kind)
}
