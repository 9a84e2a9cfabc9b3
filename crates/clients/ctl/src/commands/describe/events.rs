//! Describes the events of an object, oldest first.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_client::ListParams;
use xebec_model::event;
use xebec_why::event_time;

use super::page::DescriptionPage;
use crate::session::Session;

/// Lists the events of an object. Events of cluster-scoped objects are in the namespace `default`.
pub(super) async fn list_events(session: &Session, object: &Object) -> Result<Vec<Object>> {
    let namespace = if object.namespace().is_empty() { "default" } else { object.namespace() };
    let field_selector =
        format!("involvedObject.name={},involvedObject.kind={}", object.name(), object.kind());
    let params = ListParams { field_selector, ..ListParams::default() };
    let mut events = session.client.list(event::KIND, namespace, &params).await?.items;
    // Drops events of an earlier object of the same name. Agents use a node's name as its uid.
    events.retain(|event| {
        let uid = event::involved_object::UID.get(event);
        uid.is_empty() || uid == object.uid() || uid == object.name()
    });
    event_time::sort(&mut events);
    Ok(events)
}

/// Adds the events as the last section.
pub(super) fn describe(events: &[Object], now: i64, page: &mut DescriptionPage) {
    if events.is_empty() {
        page.field("Events", "<none>");
        return;
    }
    let rows: Vec<Vec<String>> = events
        .iter()
        .map(|event| {
            let mut age = time::age(event_time::last_observed_at(event), now);
            let count = event::COUNT.find(event).unwrap_or(1);
            if count > 1 {
                let over = match event::FIRST_TIMESTAMP.text(event) {
                    "" => String::new(),
                    first => format!(" over {}", time::age(first, now)),
                };
                age = format!("{age} (x{count}{over})");
            }
            let from =
                event::source::COMPONENT.non_empty(event).unwrap_or(event::REPORTING_COMPONENT.get(event));
            let kind = event::TYPE.get(event);
            let reason = event::REASON.get(event);
            vec![kind.to_owned(), reason.to_owned(), age, from.to_owned(), message(event)]
        })
        .collect();
    page.table("Events", &["TYPE", "REASON", "AGE", "FROM", "MESSAGE"], &rows);
}

fn message(event: &Object) -> String {
    event::MESSAGE.get(event).trim().replace('\n', " ")
}
