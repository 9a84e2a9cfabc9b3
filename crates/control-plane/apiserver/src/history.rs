//! The history of changes: which writes enter it, and the three questions that it answers.
//!
//! All three only read. An undo is a plan that the client sends as ordinary writes, so it has no way around
//! authorization, admission or quota.

pub(crate) mod author;
mod changes;
mod claim_folders;
mod deleted_claims;
mod deleted_secrets;
mod owned_secrets;
mod past_objects;
mod reader;
mod secret_seal;
mod undo_plan;

use std::pin::pin;

use serde::Serialize;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_rpc::v1::HistoryRequest;

use self::reader::HistoryReader;
pub(crate) use self::reader::visit_records;
pub use self::secret_seal::SecretSeal;
use crate::{AccessRequest, ApiServer, RequestContext, long_work};

/// The group in paths, the audit log and flow schemas. No role needs to name it.
const GROUP: &str = "history.xebec.io";
/// The most that one request may hold of objects.
const MAX_ANSWER_BYTES: usize = 32 << 20;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum HistoryQuestion {
    Changes,
    Objects,
    Undo,
}

impl HistoryQuestion {
    pub(crate) const ALL: [Self; 3] = [Self::Changes, Self::Objects, Self::Undo];

    pub(crate) fn resource(self) -> &'static str {
        match self {
            Self::Changes => "changes",
            Self::Objects => "objects",
            Self::Undo => "undo",
        }
    }
}

impl ApiServer {
    /// Answers with JSON.
    pub(crate) async fn ask_history(
        &self,
        ctx: &RequestContext,
        question: HistoryQuestion,
        request: &HistoryRequest,
    ) -> Result<Vec<u8>, ApiError> {
        let answer = async {
            let target = request.target.clone().unwrap_or_default();
            let attributes = AccessRequest::new("list", GROUP, question.resource(), &target.namespace, "");
            ctx.audit.record_target(&attributes, "v1");
            let _slot = self.user_slots().acquire_large_slot(ctx, true).await?;
            let _seat = self.priority_levels().acquire_seat(ctx, &attributes).await?;
            let reader = HistoryReader::authorize(self, ctx, &target, request, question).await?;
            let has_selectors = !request.label_selector.is_empty() || !request.field_selector.is_empty();
            if has_selectors && question != HistoryQuestion::Objects {
                return Err(bad_request(
                    "only the list of past objects takes selectors: name a kind or an object",
                ));
            }
            match question {
                HistoryQuestion::Changes => changes::list(reader, request).await.map(to_json),
                HistoryQuestion::Objects => past_objects::list(reader, request).await.map(to_json),
                HistoryQuestion::Undo => undo_plan::plan(reader).await.map(to_json),
            }
        };
        let outcome = tokio::time::timeout(ctx.timeout, long_work::drive(true, pin!(answer))).await;
        outcome
            .map_err(|_| ApiError::new(Reason::Timeout, "reading the history took too long: ask for less"))?
    }
}

fn to_json(answer: impl Serialize) -> Vec<u8> {
    serde_json::to_vec(&answer).expect("an answer has only text as keys")
}

fn check_size(bytes: usize) -> Result<(), ApiError> {
    if bytes <= MAX_ANSWER_BYTES {
        return Ok(());
    }
    let message = format!(
        "the objects have more than {} MiB: name a namespace, a kind or an object",
        MAX_ANSWER_BYTES >> 20
    );
    Err(ApiError::new(Reason::RequestEntityTooLarge, message))
}
