//! Lists changes with their authors and short diffs.

use std::ops::ControlFlow;

use prost::Message as _;
use xebec_apimachinery::error::ApiError;
use xebec_history::answers::{ChangeList, ObjectChange};
use xebec_history::{HistoryRecord, RecordSelection};
use xebec_rpc::v1::HistoryRequest;

use super::reader::{HistoryReader, INCOMPLETE, describe_gap};

const DEFAULT_LIMIT: u64 = 100;
const MAX_LIMIT: u64 = 1000;
/// A page also ends once records of this size were compared.
const MAX_COMPARED_BYTES: usize = 16 << 20;

pub(super) async fn list(
    mut reader: HistoryReader<'_>,
    request: &HistoryRequest,
) -> Result<ChangeList, ApiError> {
    let limit = if request.limit == 0 { DEFAULT_LIMIT } else { request.limit.min(MAX_LIMIT) };
    if request.r#continue > 0 {
        reader.query.revisions.end = reader.query.revisions.end.min(request.r#continue);
    }
    let mut list = ChangeList::default();
    let mut bytes = 0;
    let mut has_hidden_values = false;
    let add = |record: HistoryRecord| {
        if list.items.len() as u64 == limit || bytes > MAX_COMPARED_BYTES {
            list.next = Some(record.revision + 1);
            return ControlFlow::Break(());
        }
        bytes += record.encoded_len();
        let key = record.key();
        let mut change = ObjectChange::from(record);
        if !change.diff.fields.is_empty() && !reader.may_see_values(&key.resource, &key.name) {
            change.diff.hide_values();
            has_hidden_values = true;
        }
        list.items.push(change);
        ControlFlow::Continue(())
    };
    if reader.visit(RecordSelection::Changes, add).await? {
        list.notes.push(INCOMPLETE.to_owned());
    }
    if has_hidden_values {
        list.notes.push("the values of a change need the right to update its object".to_owned());
    }
    let gap = reader.newest(RecordSelection::Gaps).await?.filter(|gap| Some(gap.revision) >= list.next);
    list.notes.extend(gap.as_ref().map(describe_gap));
    Ok(list)
}
