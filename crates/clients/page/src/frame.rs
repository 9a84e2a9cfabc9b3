//! One rendering of a page: its route, and the questions that several views ask of the cluster.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::ZonedDateTime;
use xebec_apimachinery::object::Object;
use xebec_ctl_core::resource_arg::{first_versions, resolve_among};
use xebec_ctl_core::reviews::create_review;
use xebec_ctl_core::{Session, without_managed_fields};
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::{BuiltInKind, pod, self_subject_review, subject_access_review};
use xebec_rpc::v1::DiscoverResponse;

use super::cluster_data::{ClusterData, CollectionKey, Loaded, Objects, Unavailable};
use super::route::Route;

/// How old a polled value may get.
pub(super) const LIVE: Duration = Duration::from_secs(1);
pub(super) const RECENT: Duration = Duration::from_secs(3);
pub(super) const STABLE: Duration = Duration::from_secs(30);

pub(super) type Kind = &'static Resource;
/// The names of the objects in each collection, or `None` if it cannot be listed.
type KnownNames = BTreeMap<CollectionKey, Option<BTreeSet<String>>>;

/// The object that a view is about.
pub(super) struct ViewSubject {
    pub(super) kind: Kind,
    pub(super) object: Arc<Object>,
}

/// The watched objects of one kind.
pub(super) struct KindList {
    pub(super) kind: Kind,
    pub(super) objects: Objects,
}

/// What a permission is asked for. An empty namespace or name means all.
#[derive(Clone, Copy)]
pub(super) struct AccessScope<'a> {
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) subresource: &'a str,
}

impl<'a> AccessScope<'a> {
    pub(super) fn all_in(namespace: &'a str) -> Self {
        Self { namespace, name: "", subresource: "" }
    }

    pub(super) fn from_object(object: &'a Object, subresource: &'a str) -> Self {
        Self { namespace: object.namespace(), name: object.name(), subresource }
    }
}

pub(super) struct PageFrame<'a> {
    data: &'a Arc<ClusterData>,
    pub(super) route: &'a Route,
    pub(super) now: ZonedDateTime,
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

    /// For a view that needs one namespace.
    pub(super) fn chosen_or_home_namespace(&self) -> &'a str {
        match self.route.get("ns") {
            "" => self.home_namespace(),
            chosen => chosen,
        }
    }

    /// The chosen namespace. Without a choice it is `""`, for all, or that of the kubeconfig if the user may not list
    /// the pods of all.
    pub(super) fn namespace(&self) -> Loaded<&'a str> {
        match self.route.get("ns") {
            "" if !self.check("list", built_in(pod::KIND), AccessScope::all_in(""))? => {
                Ok(self.home_namespace())
            }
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
        self.track_loading(self.data.poll(key, interval, fetch))
    }

    /// The watched objects of a kind. It asks for permission first, because the masters log each refused watch.
    pub(super) fn objects(&self, kind: Kind, namespace: &str) -> Loaded<Objects> {
        let namespace = if kind.namespaced { namespace } else { "" };
        let scope = AccessScope::all_in(namespace);
        if self.check("list", kind, scope)? && self.check("watch", kind, scope)? {
            self.track_loading(self.data.objects(kind, namespace))
        } else {
            Err(Unavailable::Absent(format!("You may not list and watch {} here.", kind.plural())))
        }
    }

    /// Like [`Self::objects`], for the kind that a word such as `pods` names.
    pub(super) fn list(&self, word: &str, namespace: &str) -> Loaded<KindList> {
        let kind = self.kind(word)?;
        Ok(KindList { kind, objects: self.objects(kind, namespace)? })
    }

    /// Whether an object certainly does not exist.
    pub(super) fn lacks(&self, kind: Kind, namespace: &str, name: &str) -> bool {
        let mut known = self.names.borrow_mut();
        let list =
            || Some(self.objects(kind, namespace).ok()?.iter().map(|it| it.name().to_owned()).collect());
        known
            .entry(CollectionKey::new(kind, namespace))
            .or_insert_with(list)
            .as_ref()
            .is_some_and(|all| !all.contains(name))
    }

    /// The object that the route names.
    pub(super) fn subject(&self) -> Loaded<ViewSubject> {
        let kind = self.kind(self.route.get("kind"))?;
        let namespace = self.route.get("ns").to_owned();
        let name = self.route.get("name").to_owned();
        let key = format!("{} {namespace} {name}", kind.qualified_name());
        let get = |session: Session, _| async move {
            Ok(without_managed_fields(session.client.get(kind, &namespace, &name).await?))
        };
        Ok(ViewSubject { kind, object: self.poll(&key, LIVE, get)? })
    }

    /// Whether the user has a permission. `false` until the answer has arrived.
    pub(super) fn may(&self, verb: &str, kind: Kind, scope: AccessScope<'_>) -> bool {
        self.check(verb, kind, scope).unwrap_or(false)
    }

    pub(super) fn may_list(&self, kind: Kind, namespace: &str) -> bool {
        self.may("list", kind, AccessScope::all_in(namespace))
    }

    fn check(&self, verb: &str, kind: Kind, scope: AccessScope<'_>) -> Loaded<bool> {
        let AccessScope { namespace, name, subresource } = scope;
        let spec = json!({"resourceAttributes": {"verb": verb, "group": kind.group(), "resource": kind.plural(),
            "subresource": subresource, "namespace": if kind.namespaced { namespace } else { "" }, "name": name}});
        let allowed = self.poll(&spec.to_string(), STABLE, |session, before: Option<Arc<bool>>| async move {
            match create_review(&session, "authorization.k8s.io", "selfsubjectaccessreviews", spec).await {
                Ok(review) => Ok(subject_access_review::status::ALLOWED.get(&review)),
                // Keep the last answer during an outage, so that the page still shows what it knew.
                Err(error) => before.map(|allowed| *allowed).ok_or(error),
            }
        });
        allowed.map(|allowed| *allowed)
    }

    /// The user's name. It fails while no master answers, which is how views notice an outage.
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
            // A session never frees the rows of custom kinds, so they are reused until discovery changes.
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

    fn track_loading<T>(&self, loaded: Loaded<T>) -> Loaded<T> {
        if matches!(loaded, Err(Unavailable::Loading)) {
            self.is_loading.set(true);
        }
        loaded
    }
}

pub(super) fn built_in(kind: BuiltInKind) -> Kind {
    resource_table::stored_kind(kind)
}
