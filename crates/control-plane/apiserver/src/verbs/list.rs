//! List: the objects that match the selectors, in pages that all show one revision.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::watch::error::RecvError;
use xebec_apimachinery::error::{ApiError, FieldError, Reason, bad_request};
use xebec_state::{ObjectEntry, State};

use super::method_not_allowed;
use crate::authorizer::ingress_account::sees_only_named;
use crate::pagination::continue_token::ContinueToken;
use crate::pagination::expiry_marker;
use crate::pipeline::Selectors;
use crate::selection::object_filter::ObjectFilter;
use crate::selection::object_scan::ObjectScan;
use crate::{ApiServer, ListOptions, Page, RequestContext, Target, Verb};

/// How long a read waits for a revision that this master has not applied yet.
const REVISION_TIMEOUT: Duration = Duration::from_secs(3);

/// The maximum size of the objects of a page. It fits into the 4 MiB that gRPC libraries accept by default.
const MAX_PAGE_BYTES: usize = 3 << 20;

/// Where a page ends. It always has room for one object.
#[derive(Clone, Copy)]
pub(super) struct PageLimit {
    pub(super) items: usize,
    pub(super) bytes: usize,
}

impl PageLimit {
    /// The limit for a request's `limit`. A client that sets none does not look for further pages.
    pub(super) fn new(items: usize) -> Self {
        match items {
            0 => Self { items: usize::MAX, bytes: usize::MAX },
            items => Self { items, bytes: MAX_PAGE_BYTES },
        }
    }
}

impl ApiServer {
    /// Lists a collection in one namespace or in all.
    ///
    /// # Errors
    /// [`ApiError`]; `Expired` if the `continue` token is too old.
    pub fn list<'a>(
        &'a self,
        ctx: &'a RequestContext,
        target: &'a Target,
        options: &'a ListOptions,
    ) -> BoxFuture<'a, Result<Page, ApiError>> {
        Box::pin(async move { self.list_stored(ctx, target, options).await.map(Page::decode) })
    }

    /// Like [`ApiServer::list`], but the objects stay bytes, which they share with the state.
    pub(crate) async fn list_stored(
        &self,
        ctx: &RequestContext,
        target: &Target,
        options: &ListOptions,
    ) -> Result<Page<ObjectEntry>, ApiError> {
        let selectors = Selectors {
            field: &options.field_selector,
            label: &options.label_selector,
            read_fields: &options.read_fields,
        };
        let handler = async {
            target.check_scope(false)?;
            if !target.subresource.is_empty() {
                return Err(method_not_allowed(target, "list"));
            }
            let mut filter = ObjectFilter::parse(target, &options.label_selector, &options.field_selector)?;
            let (state, after) = self.start_position(target, options).await?;
            filter.named = sees_only_named(&ctx.user, target, &options.label_selector)
                .then(|| self.authorizer().named_certificates(&self.state()));
            let page = self.read_page(&state, &filter, after.as_ref(), PageLimit::new(options.limit)).await?;
            self.history().record_page(
                &filter.resource,
                state,
                after.is_none(),
                page.continue_token.is_empty(),
            );
            Ok(page)
        };
        self.run(ctx, Verb::List, target, selectors, handler).await
    }

    /// The matching objects after a position, up to the limit.
    pub(super) async fn read_page(
        &self,
        state: &Arc<State>,
        filter: &ObjectFilter,
        after: Option<&ContinueToken>,
        limit: PageLimit,
    ) -> Result<Page<ObjectEntry>, ApiError> {
        let position = after.map(|token| (token.namespace.clone(), token.name.clone()));
        let mut scan = ObjectScan::new(state.clone(), position);
        let mut page = Page {
            items: Vec::new(),
            revision: state.revision(),
            continue_token: String::new(),
            remaining: 0,
        };
        let mut bytes = 0;
        let mut last = (String::new(), String::new());
        while let Some(batch) = scan.next_batch(self.served_kinds(), filter).await? {
            for object in batch {
                bytes += object.entry.value.len();
                // Only a further match shows that there is a next page.
                if page.items.len() == limit.items || (bytes > limit.bytes && !page.items.is_empty()) {
                    let token = self.next_token(state, filter, after, page.items.len(), last);
                    return Ok(Page {
                        continue_token: token.encode(),
                        remaining: token.remaining.unwrap_or(0),
                        ..page
                    });
                }
                page.items.push(object.entry);
                object.namespace.clone_into(&mut last.0);
                object.name.clone_into(&mut last.1);
            }
        }
        Ok(page)
    }

    /// The token after a page of `items` objects that ends with this namespace and name.
    fn next_token(
        &self,
        state: &State,
        filter: &ObjectFilter,
        previous: Option<&ContinueToken>,
        items: usize,
        (namespace, name): (String, String),
    ) -> ContinueToken {
        let counted = previous.and_then(|token| token.remaining?.checked_sub(items as u64));
        let count = || counted.unwrap_or_else(|| count_after(state, filter, (&namespace, &name)));
        let remaining = (!filter.has_selectors()).then(count);
        let now = self.settings().clock.now().as_second();
        let started_at = previous.and_then(|token| token.started_at).or(Some(now));
        ContinueToken { revision: Some(state.revision()), namespace, name, started_at, remaining }
    }

    /// The state to read and the position to continue from.
    pub(super) async fn start_position(
        &self,
        target: &Target,
        options: &ListOptions,
    ) -> Result<(Arc<State>, Option<ContinueToken>), ApiError> {
        if options.exact {
            let revision = parse_revision(&options.resource_version)?;
            let state = self.state_at(target, revision).await?;
            return state.map(|state| (state, None)).ok_or_else(|| too_old(revision));
        }
        if options.continue_token.is_empty() {
            return Ok((self.state_for(&options.resource_version).await?, None));
        }
        let token = ContinueToken::decode(&options.continue_token)?;
        let Some(revision) = token.revision else { return Ok((self.state_for("").await?, Some(token))) };
        let now = self.settings().clock.now();
        if token.is_too_old(now) {
            expiry_marker::advance_past(&**self.store(), revision, now).await?;
            return Err(token.expired());
        }
        match self.state_at(target, revision).await? {
            Some(state) => Ok((state, Some(token))),
            None => Err(token.expired()),
        }
    }

    /// The target's objects at a revision: from a state kept for an earlier page, or by undoing the
    /// events since then if another master served that page.
    async fn state_at(&self, target: &Target, revision: u64) -> Result<Option<Arc<State>>, ApiError> {
        self.wait_for(revision).await?;
        let state = self.state();
        if state.revision() == revision {
            return Ok(Some(state));
        }
        let stored_row = target.stored().row;
        let resource = stored_row.storage_name();
        if let Some(kept) = self.history().at(resource, revision) {
            return Ok(Some(kept));
        }
        Ok(self.watch_hub().state_at(state, resource, revision).map(Arc::new))
    }

    /// The state for a `resourceVersion`: `""` is linearizable, `"0"` is this master's own state, any
    /// other value is a minimum revision.
    pub(super) async fn state_for(&self, version: &str) -> Result<Arc<State>, ApiError> {
        self.settings().majority_contact.check()?;
        match version {
            "" => self.store().barrier().await?,
            "0" => {}
            version => self.wait_for(parse_revision(version)?).await?,
        }
        Ok(self.state())
    }

    /// Waits until this master has applied a revision.
    async fn wait_for(&self, revision: u64) -> Result<(), ApiError> {
        let mut revisions = self.store().revisions();
        let reached = async {
            // The state is read without the channel's lock, which the store may need.
            while self.state().revision() < revision {
                revisions.changed().await?;
            }
            Ok::<(), RecvError>(())
        };
        match tokio::time::timeout(REVISION_TIMEOUT, reached).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(ApiError::new(Reason::ServiceUnavailable, "this master is stopping")),
            Err(_) => {
                let current = self.state().revision();
                let message = format!("Too large resource version: {revision}, current: {current}");
                let mut error = ApiError::new(Reason::Timeout, message);
                error.details.insert("retryAfterSeconds", 1.into());
                // By this message informers detect that the server is behind, and list again.
                let detail = "Too large resource version";
                error.causes.push(FieldError::new("ResourceVersionTooLarge", "", detail));
                Err(error)
            }
        }
    }
}

/// Parses a `resourceVersion`.
pub(super) fn parse_revision(text: &str) -> Result<u64, ApiError> {
    let message = format!(
        "resourceVersion: Invalid value: {text:?}: must be a decimal number from an object or a list"
    );
    text.parse().map_err(|_| bad_request(message))
}

fn too_old(revision: u64) -> ApiError {
    let message = format!("The resourceVersion for the provided list is too old: {revision}");
    ApiError::new(Reason::Expired, message)
}

/// The number of objects after a position.
fn count_after(state: &State, filter: &ObjectFilter, position: (&str, &str)) -> u64 {
    state.list_after(&filter.resource, filter.namespace(), Some(position)).count() as u64
}
