//! Replaces the stand-in of an undo by the deleted Secret that it names. The creation then goes on like any other.
//!
//! Only a user who may read that Secret gets it. An earlier namespace of the same name may have been another tenant's,
//! so its Secrets need that right in all namespaces.

use std::ops::ControlFlow;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_history::sealed_secrets::{is_stand_in_for, prepare_opened, sealed_since};
use xebec_history::{HistoryQuery, HistoryRecord, RecordSelection, SECRETS, namespace_uid};

use super::visit_records;
use crate::pipeline::{forbidden, refused};
use crate::{AccessRequest, ApiServer, RequestContext, Target};

const NOT_KEPT: &str =
    "the history of this namespace has no such sealed Secret: ask `xctl undo` for a new plan";

impl ApiServer {
    /// The user may create Secrets in the target's namespace.
    pub(crate) async fn open_deleted_secret(
        &self,
        ctx: &RequestContext,
        target: &Target,
        stand_in: &Object,
    ) -> Result<Object, ApiError> {
        self.store().barrier().await?;
        let state = self.state();
        let name = stand_in.name();
        let allows = |access: &AccessRequest<'_>| {
            ctx.is_from_client() && self.authorizer().allows_by_role(&state, &ctx.user, access)
        };
        let access = AccessRequest::new("get", "", SECRETS, &target.namespace, name);
        if !allows(&access) {
            return Err(refused(ctx, &access));
        }
        let only_namespace = if allows(&AccessRequest { namespace: "", ..access }) {
            None
        } else {
            Some(namespace_uid(&state, &target.namespace).unwrap_or_default())
        };
        let query = HistoryQuery {
            selection: RecordSelection::Changes,
            revisions: 0..state.revision() + 1,
            after: None,
            resources: Some(vec![SECRETS.to_owned()]),
            namespace: Some(target.namespace.to_string()),
            name: Some(name.to_owned()),
        };
        let mut found = None;
        let search = |record: HistoryRecord| {
            if !is_stand_in_for(stand_in, &record) {
                return ControlFlow::Continue(());
            }
            found = Some(record);
            ControlFlow::Break(())
        };
        visit_records(&**self.store(), query, only_namespace, search).await?;
        let oldest = sealed_since(&state, self.settings().clock.now());
        let open = |record: HistoryRecord| {
            let json =
                self.settings().secret_seal.as_ref()?.open(&record.key(), &record.author.sealed_secret)?;
            Object::from_json(&json).ok()
        };
        let deleted = found.filter(|record| record.time() >= oldest).and_then(open);
        deleted.as_ref().map(prepare_opened).ok_or_else(|| forbidden(&target.row, name, NOT_KEPT))
    }
}
