//! Lists objects as they were at a moment. An object that has changed since is taken from the record of its first
//! later change. Any other is shown as it is now, unless it was created after that moment.

use jiff::Timestamp;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_history::answers::{PastObjects, embed};
use xebec_history::{HistoryQuery, HistoryRecord, Moment, RecordSelection, SECRETS, remembered_form};
use xebec_model::object::metadata::{CREATION_TIMESTAMP, RESOURCE_VERSION};
use xebec_rpc::v1::HistoryRequest;
use xebec_state::{Key, ObjectEntry};

use super::check_size;
use super::reader::{HistoryReader, describe_key};
use crate::selection::object_filter::ObjectFilter;
use crate::store::codec;

pub(super) async fn list(
    reader: HistoryReader<'_>,
    request: &HistoryRequest,
) -> Result<PastObjects, ApiError> {
    let (Some(target), Some(moment)) = (&reader.target, reader.query.after) else {
        return Err(bad_request("name a resource, and a revision or a time in `at`"));
    };
    let filter = ObjectFilter::parse(target, &request.label_selector, &request.field_selector)?;
    let mut past = reader.rewind(|_, change| change.before.clone()).await?;
    let time = time_of(&reader, moment).await?;
    let stored_row = target.stored().row;
    let resource = stored_row.storage_name();
    let mut answer = PastObjects::default();
    answer.notes.extend(
        past.unknown
            .iter()
            .map(|key| format!("{} is left out: the history lacks changes of it", describe_key(key))),
    );
    for (key, object) in &mut past.known {
        if resource == SECRETS && object.take().is_some() {
            answer.notes.push(format!(
                "{} has changed since, and the history shows no values of Secrets",
                describe_key(key)
            ));
        }
    }
    for (namespace, name, entry) in
        reader.state.list(resource, Some(&*target.namespace).filter(|it| !it.is_empty()))
    {
        let key = Key::new(resource, namespace, name);
        if (target.name.is_empty() || **name == *target.name) && !past.unknown.contains(&key) {
            past.known.entry(key).or_insert_with(|| Some(entry.value.clone()));
        }
    }
    let mut bytes = 0;
    for (key, json) in past.known {
        tokio::task::consume_budget().await;
        let Some(json) = json else { continue };
        if !filter.matches_key(&key.namespace, &key.name) {
            continue;
        }
        let stored = codec::decode_lossy(&ObjectEntry { value: remembered_form(&json), revision: 0 });
        let is_unchanged = match moment {
            Moment::Revision(revision) => reader.state.get(&key).is_some_and(|now| now.revision <= revision),
            Moment::Time(_) => false,
        };
        let is_newer =
            !is_unchanged && CREATION_TIMESTAMP.find(&stored).is_some_and(|created| created > time);
        if is_newer || stored.is_terminating() {
            continue;
        }
        let mut object = reader.server.served_kinds().convert_one(&target.row, stored).await?;
        RESOURCE_VERSION.remove(&mut object);
        let entry = ObjectEntry { value: codec::encode(&object), revision: 0 };
        if filter.matches(&entry)? {
            bytes += entry.value.len();
            check_size(bytes)?;
            answer.items.push(embed(&object));
        }
    }
    Ok(answer)
}

/// The time of a moment. For a revision, it is that of the last changes up to it. Objects that controllers create
/// have no record, so only their creation time tells whether they existed.
async fn time_of(reader: &HistoryReader<'_>, moment: Moment) -> Result<Timestamp, ApiError> {
    let revision = match moment {
        Moment::Time(time) => return Ok(time),
        Moment::Revision(revision) => revision,
    };
    let query = HistoryQuery { selection: RecordSelection::Changes, ..HistoryQuery::copy(0..revision + 1) };
    Ok(reader.read_page(query).await?.records.iter().map(HistoryRecord::time).max().unwrap_or(Timestamp::MAX))
}
