//! Reads the records that a user may see. No question gets a record in any other way.
//!
//! A user may see who changed the objects that the user may read now. Their past values need the right to update them
//! too: a password may have been taken out just before that reader came. A deleted namespace of the same name may
//! have been another tenant's, so its records need the right to read in all namespaces.
//!
//! Only roles count. A node's own rights follow its present pods, and say nothing of earlier objects of the same name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use bytes::Bytes;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::time::rfc3339;
use xebec_history::{
    Deletions, HistoryPage, HistoryQuery, HistoryRecord, Moment, NAMESPACES, RecordScope, RecordSelection,
    namespace_uid, remembered_form,
};
use xebec_rpc::v1::{self, HistoryRequest};
use xebec_state::{Key, State};

use super::{HistoryQuestion, check_size};
use crate::pipeline::{Selectors, attributes, refused};
use crate::request::option_parsing::invalid;
use crate::{AccessRequest, ApiServer, RequestContext, Store, Target, User};

pub(super) const INCOMPLETE: &str =
    "this master lacks a part of the history, and is asking the others for it";
/// The memory of an entry of [`RewoundObjects`] beside its JSON.
const KEY_BYTES: usize = 256;

pub(super) struct HistoryReader<'a> {
    pub(super) server: &'a ApiServer,
    /// The history is read up to this state.
    pub(super) state: Arc<State>,
    /// `None` for all kinds.
    pub(super) target: Option<Target>,
    pub(super) query: HistoryQuery,
    /// Records must be of the namespace with this uid.
    pub(super) only_namespace: Option<String>,
    user: User,
    /// The namespace in which the user needs the rights. Empty for all.
    rights_in: String,
}

/// The objects that have changed since a moment.
#[derive(Default)]
pub(super) struct RewoundObjects {
    /// Each in its remembered form. `None` if it did not exist.
    pub(super) known: BTreeMap<Key, Option<Bytes>>,
    /// Those of which the history lacks a change.
    pub(super) unknown: BTreeSet<Key>,
    pub(super) deletions: Deletions,
}

impl<'a> HistoryReader<'a> {
    pub(super) async fn authorize(
        server: &'a ApiServer,
        ctx: &RequestContext,
        wanted: &v1::Target,
        request: &HistoryRequest,
        question: HistoryQuestion,
    ) -> Result<Self, ApiError> {
        server.store().barrier().await?;
        let state = server.state();
        let target = find_target(server, &state, wanted)?;
        let namespace = match &target {
            Some(target) if target.row.storage_name() == NAMESPACES => non_empty(&target.name),
            Some(target) if !target.row.namespaced => Some(String::new()),
            _ => non_empty(&wanted.namespace),
        };
        let uid = namespace.as_ref().and_then(|name| namespace_uid(&state, name));
        let only_namespace = if request.earlier_namespaces { None } else { uid.map(str::to_owned) };
        let rights_in = match &namespace {
            Some(name) if only_namespace.is_some() => name.as_str(),
            _ => "",
        };
        let resources = readable_resources(server, ctx, &state, target.as_ref(), rights_in, question)?;
        let rights_in = rights_in.to_owned();
        ctx.audit.record_authorization(true);
        let query = HistoryQuery {
            selection: RecordSelection::Changes,
            revisions: 0..state.revision() + 1,
            after: parse_moment(&request.at, &state)?,
            resources,
            namespace,
            name: non_empty(&wanted.name),
        };
        Ok(Self { server, state, target, query, only_namespace, user: ctx.user.clone(), rights_in })
    }

    /// Whether the user may see the past values of an object, by the storage name of its resource.
    pub(super) fn may_see_values(&self, resource: &str, name: &str) -> bool {
        let (group, plural) = resource.split_once('/').unwrap_or(("", resource));
        let read = AccessRequest::new("get", group, plural, &self.rights_in, name);
        let allows = |request: &AccessRequest<'_>| {
            self.server.authorizer().allows_by_role(&self.state, &self.user, request)
        };
        allows(&read) && find_missing_write(&allows, &read).is_none()
    }

    /// Visits the records of a type, the newest first. Returns whether this master may lack some.
    pub(super) async fn visit(
        &self,
        selection: RecordSelection,
        visit: impl FnMut(HistoryRecord) -> ControlFlow<()>,
    ) -> Result<bool, ApiError> {
        let mut query = HistoryQuery { selection, ..self.query.clone() };
        if selection == RecordSelection::Gaps {
            // Read gaps up to the newest revision: a change that was just forgotten may have left a later gap.
            query.revisions.end = self.server.state().revision() + 1;
        }
        visit_records(&**self.server.store(), query, self.only_namespace.as_deref(), visit).await
    }

    pub(super) async fn newest(&self, selection: RecordSelection) -> Result<Option<HistoryRecord>, ApiError> {
        let mut newest = None;
        let take = |record| {
            newest = Some(record);
            ControlFlow::Break(())
        };
        self.visit(selection, take).await?;
        Ok(newest)
    }

    /// Takes the changes back, the newest first. `step` gets an object and returns it without one change.
    ///
    /// # Errors
    /// `Expired` if the history cannot even tell which objects have changed.
    pub(super) async fn rewind(
        &self,
        step: fn(Option<&Bytes>, &HistoryRecord) -> Option<Bytes>,
    ) -> Result<RewoundObjects, ApiError> {
        let mut objects = RewoundObjects::default();
        let mut bytes = 0;
        let size = |object: &Option<Bytes>| KEY_BYTES + object.as_ref().map_or(0, Bytes::len);
        let take_back = |change: HistoryRecord| {
            let key = change.key();
            let later = match objects.known.remove(&key) {
                Some(later) => {
                    bytes -= size(&later);
                    later
                }
                None => self.state.get(&key).map(|entry| remembered_form(&entry.value)),
            };
            objects.deletions.observe(&change, later.is_some());
            let earlier = step(later.as_ref(), &change);
            bytes += size(&earlier);
            objects.known.insert(key, earlier);
            if check_size(bytes).is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        };
        let mut is_incomplete = self.visit(RecordSelection::Changes, take_back).await?;
        check_size(bytes)?;

        let mut wide_gap = None;
        let note_gap = |gap: HistoryRecord| {
            if gap.scope() != RecordScope::Object || self.query.name.is_some() {
                wide_gap = Some(gap);
                return ControlFlow::Break(());
            }
            objects.known.remove(&gap.key());
            objects.unknown.insert(gap.key());
            ControlFlow::Continue(())
        };
        is_incomplete |= self.visit(RecordSelection::Gaps, note_gap).await?;
        match wide_gap {
            Some(gap) => {
                Err(ApiError::new(Reason::Expired, format!("{}: choose a later point", describe_gap(&gap))))
            }
            None if is_incomplete => {
                Err(ApiError::new(Reason::ServiceUnavailable, format!("{INCOMPLETE}: try again")))
            }
            None => Ok(objects),
        }
    }

    pub(super) async fn read_page(&self, query: HistoryQuery) -> Result<HistoryPage, ApiError> {
        read_page(&**self.server.store(), query).await
    }
}

/// Visits the records of a query, the newest first. With `only_namespace`, those of a namespace with another uid are
/// left out. Returns whether this master may lack some.
pub(crate) async fn visit_records(
    store: &dyn Store,
    query: HistoryQuery,
    only_namespace: Option<&str>,
    mut visit: impl FnMut(HistoryRecord) -> ControlFlow<()>,
) -> Result<bool, ApiError> {
    let mut next = Some(query);
    let mut is_incomplete = false;
    while let Some(query) = next {
        let page = read_page(store, query).await?;
        is_incomplete |= page.is_incomplete;
        let mut visible = page.records.into_iter().filter(|record| {
            record.scope() == RecordScope::Cluster
                || only_namespace.is_none_or(|uid| uid == record.namespace_uid)
        });
        if visible.try_for_each(&mut visit).is_break() {
            break;
        }
        next = page.next;
    }
    Ok(is_incomplete)
}

async fn read_page(store: &dyn Store, mut query: HistoryQuery) -> Result<HistoryPage, ApiError> {
    if let Some(Moment::Revision(revision)) = query.after {
        query.revisions.start = revision;
    }
    match store.read_history(query).await {
        Ok(Some(page)) => Ok(page),
        Ok(None) => Err(ApiError::new(
            Reason::MethodNotAllowed,
            "the history is switched off by cluster.history_days = 0",
        )),
        Err(error) => {
            Err(ApiError::new(Reason::ServiceUnavailable, format!("cannot read the history: {error}")))
        }
    }
}

fn find_target(server: &ApiServer, state: &State, wanted: &v1::Target) -> Result<Option<Target>, ApiError> {
    let v1::Target { group, version, resource, namespace, name, subresource } = wanted;
    if !subresource.is_empty() {
        return Err(bad_request("the history is that of whole objects: leave the subresource out"));
    }
    if [group, resource, name].iter().all(|part| part.is_empty()) {
        return Ok(None);
    }
    let target = Target::in_registry(&server.kinds(state), group, version, resource, namespace, name, "")?;
    target.check_scope(!name.is_empty())?;
    Ok(Some(target))
}

/// The request to change what `read` reads, unless the user may make it.
fn find_missing_write<'a>(
    allows: &impl Fn(&AccessRequest<'_>) -> bool,
    read: &AccessRequest<'a>,
) -> Option<AccessRequest<'a>> {
    let [update, patch] = ["update", "patch"].map(|verb| AccessRequest { verb, ..*read });
    (!allows(&update) && !allows(&patch)).then_some(update)
}

/// The storage names of the wanted kinds about which the user may ask. `None` is everything, also kinds that are gone.
fn readable_resources(
    server: &ApiServer,
    ctx: &RequestContext,
    state: &State,
    target: Option<&Target>,
    namespace: &str,
    question: HistoryQuestion,
) -> Result<Option<Vec<String>>, ApiError> {
    let allows = |request: &AccessRequest<'_>| server.authorizer().allows_by_role(state, &ctx.user, request);
    // A list of changes hides the values by itself.
    let shows_values = question != HistoryQuestion::Changes;
    let may_ask = |read: &AccessRequest<'_>| {
        allows(read) && !(shows_values && find_missing_write(&allows, read).is_some())
    };
    let refuse = |read: &AccessRequest<'_>| match find_missing_write(&allows, read) {
        Some(write) if shows_values && (allows(read) || read.resource == "*") => {
            let mut refusal = refused(ctx, &write);
            refusal.message.push_str(": past values need that right");
            refusal
        }
        _ => refused(ctx, read),
    };
    if let Some(target) = target {
        let verb = if target.name.is_empty() { "list" } else { "get" };
        let request = AccessRequest {
            namespace,
            ..attributes(verb, target, target.row.plural(), Selectors::default())
        };
        return if may_ask(&request) {
            Ok(Some(vec![target.stored().row.storage_name().to_owned()]))
        } else {
            Err(refuse(&request))
        };
    }
    let everything = AccessRequest::new("list", "*", "*", namespace, "");
    if may_ask(&everything) {
        return Ok(None);
    }
    let kinds = server.kinds(state);
    let in_scope = kinds
        .stored()
        .filter(|row| row.namespaced || namespace.is_empty() || row.storage_name() == NAMESPACES);
    let permitted = in_scope
        .filter(|row| may_ask(&AccessRequest { group: row.group(), resource: row.plural(), ..everything }));
    let names: Vec<String> = permitted.map(|row| row.storage_name().to_owned()).collect();
    if names.is_empty() { Err(refuse(&everything)) } else { Ok(Some(names)) }
}

fn parse_moment(text: &str, state: &State) -> Result<Option<Moment>, ApiError> {
    match text.parse() {
        _ if text.is_empty() => Ok(None),
        Ok(Moment::Revision(revision)) if revision > state.revision() => Err(bad_request(format!(
            "there is no revision {revision} yet: the newest is {}",
            state.revision()
        ))),
        Ok(moment) => Ok(Some(moment)),
        Err(_) => Err(invalid("at", "must be a revision, or a time such as 2026-01-31T14:02:00Z")),
    }
}

fn non_empty(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

pub(super) fn describe_gap(gap: &HistoryRecord) -> String {
    let subject = match gap.scope() {
        RecordScope::Object => format!(" of {}", describe_key(&gap.key())),
        _ => String::new(),
    };
    format!("the history lacks changes{subject} up to {} (revision {})", rfc3339(gap.time()), gap.revision)
}

/// Such as `deployments/web`.
pub(super) fn describe_key(key: &Key) -> String {
    format!("{}/{}", key.resource.rsplit('/').next().unwrap_or_default(), key.name)
}
