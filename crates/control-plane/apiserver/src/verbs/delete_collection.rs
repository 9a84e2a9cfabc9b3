//! Deletecollection: deletes the objects that the selectors match, one by one. An object that was
//! deleted or replaced meanwhile is not an error. The preconditions of the request apply to each object.

use futures::future::try_join_all;
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_state::ObjectEntry;

use super::list::PageLimit;
use super::method_not_allowed;
use crate::pipeline::{ReceivedBody, Selectors};
use crate::selection::object_filter::ObjectFilter;
use crate::store::codec;
use crate::{ApiServer, DeleteOptions, ListOptions, Page, RequestContext, Target, Verb};

/// The number of concurrent deletes. They can share entries of the Raft log.
const MAX_CONCURRENT_DELETES: usize = 16;

impl ApiServer {
    /// Deletes the matching objects of a collection or marks them as terminating, and returns them. The
    /// options and the dry-run flag are received and decoded after authorization.
    ///
    /// # Errors
    /// [`ApiError`] of the first object that cannot be deleted; others may already be deleted.
    pub(crate) async fn delete_collection(
        &self,
        ctx: &RequestContext,
        target: &Target,
        selection: &ListOptions,
        requested: impl Future<Output = Result<(DeleteOptions, bool), ApiError>>,
    ) -> Result<Page<ObjectEntry>, ApiError> {
        let selectors = Selectors {
            field: &selection.field_selector,
            label: &selection.label_selector,
            read_fields: &[],
        };
        let requested = async {
            target.check_scope(true)?;
            let whole = target.subresource.is_empty() && target.name.is_empty();
            if !whole || !target.row.has_deletecollection() {
                return Err(method_not_allowed(target, "deletecollection"));
            }
            let matcher = ObjectFilter::parse(target, &selection.label_selector, &selection.field_selector)?;
            Ok(ReceivedBody::small((matcher, requested.await?)))
        };
        let handler = move |(matcher, (options, dry_run)): (ObjectFilter, (DeleteOptions, bool))| async move {
            let ctx = &RequestContext { dry_run, ..ctx.clone() };
            // A list may ask for this master's own state, but a delete must not select by outdated labels.
            if !selection.resource_version.is_empty() {
                self.store().barrier().await?;
            }
            let (state, after) = self.start_position(target, selection).await?;
            let limit = PageLimit { bytes: usize::MAX, ..PageLimit::new(selection.limit) };
            let page = self.read_page(&state, &matcher, after.as_ref(), limit).await?;
            let mut items = Vec::with_capacity(page.items.len());
            for batch in page.items.chunks(MAX_CONCURRENT_DELETES) {
                let deletes: Vec<_> =
                    batch.iter().map(|item| self.delete_member(ctx, target, item, &options)).collect();
                items.extend(try_join_all(deletes).await?.into_iter().flatten());
            }
            Ok(Page { items, ..page })
        };
        self.run_with_body(ctx, Verb::DeleteCollection, target, selectors, requested, handler).await
    }

    async fn delete_member(
        &self,
        ctx: &RequestContext,
        target: &Target,
        entry: &ObjectEntry,
        options: &DeleteOptions,
    ) -> Result<Option<ObjectEntry>, ApiError> {
        let item = codec::decode_lossy(entry);
        let target = Target::object(&target.row, item.namespace(), item.name());
        let has_preconditions = options.uid.is_some() || options.resource_version.is_some();
        let uid = options.uid.as_deref().unwrap_or(item.uid());
        let options = DeleteOptions { uid: Some(uid.to_owned()), ..options.clone() };
        match self.delete_object(ctx, &target, &options).await {
            Ok(object) => {
                let revision = object.resource_version().parse().unwrap_or(entry.revision);
                Ok(Some(ObjectEntry { value: codec::encode(&object), revision }))
            }
            Err(error) if error.reason == Reason::NotFound => Ok(None),
            Err(error) if error.reason == Reason::Conflict && !has_preconditions => Ok(None),
            Err(error) => Err(error),
        }
    }
}
