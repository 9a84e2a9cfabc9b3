//! Reads the options of each verb from the query and, for a delete, from the body.

use std::time::Duration;

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;

use super::query::Query;
use crate::request::option_parsing::{
    NEGATIVE_GRACE_SECONDS, ONLY_IF_UNREADABLE, check_manager_length, dry_run, invalid, not_supported,
    parse_delete_options, propagation, refuse_only_if_unreadable,
};
use crate::{DeleteOptions, FieldValidation, ListOptions, RequestContext, WatchOptions};

pub(super) fn list(query: &Query) -> Result<ListOptions, ApiError> {
    let resource_version = query.get("resourceVersion");
    let limit = query.number_or("limit", 0)?.unwrap_or(0);
    let exact = match (query.get("resourceVersionMatch"), resource_version) {
        ("", "" | "0") => false,
        // All pages show one revision, which is then the requested one.
        ("", _) => limit > 0,
        (_, "") => {
            return Err(forbidden("resourceVersionMatch is forbidden unless resourceVersion is provided"));
        }
        _ if !query.get("continue").is_empty() => {
            return Err(forbidden("resourceVersionMatch is forbidden when continue is provided"));
        }
        ("NotOlderThan", _) => false,
        ("Exact", "0") => {
            return Err(forbidden("resourceVersionMatch \"exact\" is forbidden for resourceVersion \"0\""));
        }
        ("Exact", _) => true,
        (other, _) => return Err(not_supported("resourceVersionMatch", other, &["Exact", "NotOlderThan"])),
    };
    if !query.get("continue").is_empty() && !matches!(resource_version, "" | "0") {
        return Err(bad_request("a continue token has its own revision: leave resourceVersion out"));
    }
    if query.has("sendInitialEvents") {
        return Err(invalid("sendInitialEvents", "Forbidden: only a watch has initial events"));
    }
    // It limits only a watch, but must be a number here too.
    query.number("timeoutSeconds")?;
    Ok(ListOptions {
        label_selector: query.get("labelSelector").to_owned(),
        field_selector: query.get("fieldSelector").to_owned(),
        read_fields: Vec::new(),
        limit: usize::try_from(limit).unwrap_or(usize::MAX),
        continue_token: query.get("continue").to_owned(),
        resource_version: resource_version.to_owned(),
        exact,
    })
}

pub(super) fn watch(query: &Query) -> Result<WatchOptions, ApiError> {
    let initial_events = query.optional_flag("sendInitialEvents");
    match (initial_events, query.get("resourceVersionMatch")) {
        (None, "") | (Some(_), "NotOlderThan") => {}
        (None, _) => {
            let detail = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided";
            return Err(forbidden(detail));
        }
        (Some(_), _) => {
            let detail = "sendInitialEvents requires resourceVersionMatch to be NotOlderThan";
            return Err(invalid("sendInitialEvents", format!("Forbidden: {detail}")));
        }
    }
    let seconds = query.number("timeoutSeconds")?.filter(|seconds| *seconds > 0);
    Ok(WatchOptions {
        label_selector: query.get("labelSelector").to_owned(),
        field_selector: query.get("fieldSelector").to_owned(),
        read_fields: Vec::new(),
        resource_version: query.get("resourceVersion").to_owned(),
        initial_events,
        bookmarks: query.flag("allowWatchBookmarks"),
        timeout: seconds.map(Duration::from_secs),
    })
}

/// The context with the options of a write.
pub(super) fn write(ctx: RequestContext, query: &Query) -> Result<RequestContext, ApiError> {
    let mut ctx = RequestContext { dry_run: dry_run(query.all("dryRun"))?, ..ctx };
    ctx.field_validation = match query.get("fieldValidation") {
        "" | "Warn" => FieldValidation::Warn,
        "Strict" => FieldValidation::Strict,
        "Ignore" => FieldValidation::Ignore,
        other => return Err(not_supported("fieldValidation", other, &["Ignore", "Strict", "Warn"])),
    };
    let manager = query.get("fieldManager");
    check_manager_length(manager)?;
    if !manager.is_empty() {
        manager.clone_into(&mut ctx.field_manager);
    }
    Ok(ctx)
}

/// The options of a delete, from the body if there is one, otherwise from the query. Also returns
/// whether this is a dry run.
pub(super) fn delete(query: &Query, body: Option<Object>) -> Result<(DeleteOptions, bool), ApiError> {
    let Some(body) = body else {
        refuse_only_if_unreadable(query.flag(ONLY_IF_UNREADABLE.name()))?;
        let options = DeleteOptions {
            grace_seconds: query.number_or("gracePeriodSeconds", NEGATIVE_GRACE_SECONDS)?,
            propagation: propagation(
                query.first("propagationPolicy"),
                query.optional_flag("orphanDependents"),
            )?,
            uid: query.first("uid").map(str::to_owned),
            resource_version: query
                .first("resourceVersion")
                .filter(|version| !version.is_empty())
                .map(str::to_owned),
        };
        return Ok((options, dry_run(query.all("dryRun"))?));
    };
    let (options, is_dry_run) = parse_delete_options(&body.into_value().into())?;
    Ok((options, is_dry_run || dry_run(query.all("dryRun"))?))
}

fn forbidden(detail: &str) -> ApiError {
    invalid("resourceVersionMatch", format!("Forbidden: {detail}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Propagation;
    use xebec_apimachinery::error::Reason;
    use xebec_json::{Value, json};

    fn query(text: &str) -> Query {
        Query::from_uri(&format!("/x?{text}").parse().expect("a target"))
    }

    fn body(value: Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    #[test]
    fn invalid_list_options_are_reported() {
        let options =
            list(&query("limit=5&labelSelector=a%3Db&resourceVersion=7&resourceVersionMatch=Exact"));
        let options = options.expect("options");
        assert_eq!((options.limit, options.label_selector.as_str(), options.exact), (5, "a=b", true));
        for text in [
            "limit=-x",
            "resourceVersionMatch=Exact",
            "resourceVersionMatch=Exact&resourceVersion=0",
            "resourceVersionMatch=Exact&resourceVersion=3&continue=abc",
            "resourceVersionMatch=Nearly&resourceVersion=3",
        ] {
            assert_eq!(list(&query(text)).expect_err(text).reason, Reason::Invalid, "{text}");
        }
    }

    #[test]
    fn delete_options_come_from_the_body_or_the_query() {
        let by_query = delete(&query("gracePeriodSeconds=0&propagationPolicy=Foreground&dryRun=All"), None);
        let expected = DeleteOptions {
            grace_seconds: Some(0),
            propagation: Propagation::Foreground,
            ..DeleteOptions::default()
        };
        assert_eq!(by_query, Ok((expected, true)));
        let sent = body(json!({"kind": "DeleteOptions", "apiVersion": "v1", "gracePeriodSeconds": 3,
            "preconditions": {"uid": "u", "resourceVersion": "7"}, "orphanDependents": true}));
        let expected = DeleteOptions {
            grace_seconds: Some(3),
            uid: Some("u".into()),
            resource_version: Some("7".into()),
            propagation: Propagation::Orphan,
        };
        assert_eq!(delete(&query("gracePeriodSeconds=0"), Some(sent)), Ok((expected, false)));
        for invalid in [
            json!({"kind": "Pod"}),
            json!({"gracePeriodSeconds": 0.5}),
            json!({"propagationPolicy": "Nearly"}),
            json!({"propagationPolicy": "Orphan", "orphanDependents": true}),
            json!({"dryRun": ["Some"]}),
        ] {
            assert!(delete(&query(""), Some(body(invalid.clone()))).is_err(), "{invalid}");
        }
    }

    #[test]
    fn write_options_set_field_manager_and_validation() {
        let ctx = || RequestContext::internal("test");
        let written = write(ctx(), &query("fieldManager=me&fieldValidation=Strict&dryRun=All"))
            .expect("write succeeds");
        assert_eq!((written.field_manager.as_str(), written.dry_run), ("me", true));
        assert_eq!(written.field_validation, FieldValidation::Strict);
        assert_eq!(write(ctx(), &query("")).expect("write succeeds").field_validation, FieldValidation::Warn);
        let long = "x".repeat(129);
        for text in ["fieldValidation=Maybe", "dryRun=1", &format!("fieldManager={long}")] {
            assert_eq!(write(ctx(), &query(text)).expect_err(text).reason, Reason::Invalid, "{text}");
        }
    }
}
