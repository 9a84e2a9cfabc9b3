//! Watch: the events after a revision. When the history has dropped them, the client must list again.
//!
//! Every watch has a time limit, and ends earlier if the user loses the permission to watch.

mod certificate_scope;
mod events;
pub(super) mod permission;
mod watcher;

use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt, TryStreamExt, stream};
use tokio::time::Instant;
use xebec_apimachinery::error::{ApiError, Reason};

use self::certificate_scope::CertificateScope;
use self::permission::WatchPermission;
use self::watcher::{Watcher, first_confirmation, next_confirmation};
use super::list::parse_revision;
use super::method_not_allowed;
use crate::authorizer::ingress_account::sees_only_named;
use crate::pipeline::Selectors;
use crate::selection::object_filter::ObjectFilter;
use crate::selection::object_scan::ObjectScan;
use crate::selection::projection::FieldProjection;
use crate::{ApiServer, EventBatches, RequestContext, StoredEvent, Target, Verb, WatchOptions, WatchStream};

/// The maximum duration of a watch. The client then resumes with another one.
const MAX_DURATION: Duration = Duration::from_secs(3600);
/// The minimum duration of a watch without a timeout. The maximum is twice as long, so that watchers
/// are spread over the masters again.
const MIN_DEFAULT_DURATION: Duration = Duration::from_secs(1800);

impl ApiServer {
    /// Watches a collection. Without a revision, or with `0`, it starts with the existing objects as
    /// ADDED events, followed by a bookmark if the client accepts them.
    ///
    /// # Errors
    /// [`ApiError`]; `Expired` if the revision is too old, `Timeout` if this master does not reach it.
    pub async fn watch(
        self: &Arc<Self>,
        ctx: &RequestContext,
        target: &Target,
        options: &WatchOptions,
    ) -> Result<WatchStream, ApiError> {
        let batches = self.watch_stored(ctx, target, options, None).await?;
        Ok(batches.map_ok(|batch| stream::iter(batch).map(StoredEvent::decode).map(Ok)).try_flatten().boxed())
    }

    /// Like [`ApiServer::watch`], but the objects stay bytes. Changes that the projection hides may be left out.
    pub(crate) async fn watch_stored(
        self: &Arc<Self>,
        ctx: &RequestContext,
        target: &Target,
        options: &WatchOptions,
        projection: Option<Arc<FieldProjection>>,
    ) -> Result<EventBatches, ApiError> {
        let handler = async {
            target.check_scope(false)?;
            if !target.subresource.is_empty() {
                return Err(method_not_allowed(target, "watch"));
            }
            let mut filter = ObjectFilter::parse(target, &options.label_selector, &options.field_selector)?;
            filter.projection = projection;
            let watcher = Box::new(self.open_watcher(ctx, target, options, filter).await?);
            let batches = stream::try_unfold(watcher, |mut watcher| async move {
                Ok(watcher.next_batch().await?.map(|batch| (batch, watcher)))
            });
            Ok(Box::pin(batches) as EventBatches)
        };
        let selectors = Selectors {
            field: &options.field_selector,
            label: &options.label_selector,
            read_fields: &options.read_fields,
        };
        self.run(ctx, Verb::Watch, target, selectors, handler).await
    }

    async fn open_watcher(
        self: &Arc<Self>,
        ctx: &RequestContext,
        target: &Target,
        options: &WatchOptions,
        mut filter: ObjectFilter,
    ) -> Result<Watcher, ApiError> {
        let version = options.resource_version.as_str();
        let state = self.state_for(version).await?;
        filter.named = sees_only_named(&ctx.user, target, &options.label_selector)
            .then(|| self.authorizer().named_certificates(&state));
        let filter = Arc::new(filter);
        let is_any_revision = matches!(version, "" | "0");
        let has_initial = options.initial_events.unwrap_or(is_any_revision);
        let after = if has_initial || is_any_revision { state.revision() } else { parse_revision(version)? };
        let subscription = self.watch_hub().subscribe(state.clone(), filter.clone(), after);
        let now = Instant::now();
        let end = now + options.timeout.unwrap_or_else(|| self.default_watch_duration()).min(MAX_DURATION);
        let first_confirmation = first_confirmation(self.started_at(), &ctx.user);
        Ok(Watcher {
            server: self.clone(),
            scope: filter
                .named
                .clone()
                .map(|names| CertificateScope::new(if has_initial { names } else { Arc::default() })),
            filter,
            subscription: subscription.map_err(|compacted| too_old(after, compacted.floor))?,
            conversions: self.watch_hub().results.join(&target.row, "converted"),
            permission: WatchPermission::new(ctx, target, options),
            initial: has_initial.then(|| ObjectScan::new(state, None)),
            bookmarks: options.bookmarks,
            is_bookmark_due: false,
            end,
            first_confirmation,
            timer: Box::pin(tokio::time::sleep_until(next_confirmation(first_confirmation, now).min(end))),
        })
    }

    fn default_watch_duration(&self) -> Duration {
        MIN_DEFAULT_DURATION
            + Duration::from_secs(self.settings().ids.random() % MIN_DEFAULT_DURATION.as_secs())
    }
}

fn too_old(position: u64, floor: u64) -> ApiError {
    ApiError::new(Reason::Expired, format!("too old resource version: {position} ({floor})"))
}
