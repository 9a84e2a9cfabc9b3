//! Parses the `Accept` header: media types in order of preference, with the parameters `as`, `g`
//! and `v` that select a Table or metadata only.

use http::HeaderMap;
use http::header::ACCEPT;
use xebec_apimachinery::error::{ApiError, Reason};

/// The maximum number of media ranges that are read from a header.
const MAX_RANGES: usize = 32;

/// The media type of a response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum MediaType {
    /// `application/json`.
    #[default]
    Json,
    /// `application/yaml`.
    Yaml,
    /// `application/vnd.kubernetes.protobuf`.
    Protobuf,
}

/// A media range that the client accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct MediaRange {
    pub(super) media: MediaType,
    /// The requested kind, such as `Table`; `""` for the resource's own.
    pub(super) kind: String,
    pub(super) group: String,
    pub(super) version: String,
}

/// The form of an object or list in a response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ObjectForm {
    /// The complete object.
    #[default]
    Whole,
    /// A Table, in this version of `meta.k8s.io`.
    Table(&'static str),
    /// Only the metadata, in this version of `meta.k8s.io`.
    Metadata(&'static str),
}

/// The supported media ranges of the request, the preferred one first.
pub(super) fn ranges(headers: &HeaderMap) -> Vec<MediaRange> {
    let values = headers.get_all(ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let mut ranges: Vec<(u32, MediaRange)> =
        values.flat_map(|value| value.split(',')).take(MAX_RANGES).filter_map(range).collect();
    if !headers.contains_key(ACCEPT) {
        ranges.push((1000, MediaRange::default()));
    }
    // The sort is stable: among equal weights the first range wins.
    // Protobuf comes last, because stored JSON goes out without being encoded again. Not so for metadata:
    // client-go gives a list's items a kind only from JSON, and they would differ from those of a watch.
    let is_last = |range: &MediaRange| {
        range.media == MediaType::Protobuf
            && !(range.kind.starts_with("PartialObjectMetadata") && range.version == "v1")
    };
    ranges.sort_by_key(|(weight, range)| (is_last(range), std::cmp::Reverse(*weight)));
    ranges.into_iter().map(|(_, range)| range).collect()
}

/// The form of the response for a resource. `has_table` says whether Tables are supported.
///
/// # Errors
/// `NotAcceptable` if no form is supported.
pub(super) fn form(headers: &HeaderMap, has_table: bool) -> Result<(MediaType, ObjectForm), ApiError> {
    let ranges = ranges(headers);
    let fits = ranges.iter().find_map(|range| Some((range.media, requested_form(range, has_table)?)));
    fits.ok_or_else(not_acceptable)
}

fn requested_form(range: &MediaRange, has_table: bool) -> Option<ObjectForm> {
    let version = match range.version.as_str() {
        "v1" => "meta.k8s.io/v1",
        "v1beta1" => "meta.k8s.io/v1beta1",
        _ => "",
    };
    let meta = range.group == "meta.k8s.io" && !version.is_empty();
    match range.kind.as_str() {
        "" => Some(ObjectForm::Whole),
        "Table" if meta && has_table && range.media != MediaType::Protobuf => {
            Some(ObjectForm::Table(version))
        }
        "PartialObjectMetadata" | "PartialObjectMetadataList" if meta => Some(ObjectForm::Metadata(version)),
        _ => None,
    }
}

/// The error 406, with the supported media types.
pub(super) fn not_acceptable() -> ApiError {
    let message = "only the following media types are accepted: application/json, application/yaml";
    ApiError::new(Reason::NotAcceptable, message)
}

/// Parses a media range and its weight in thousandths. `None` if it is not supported.
fn range(text: &str) -> Option<(u32, MediaRange)> {
    let mut parts = text.split(';').map(str::trim);
    let media = match parts.next()?.to_ascii_lowercase().as_str() {
        "application/json" | "application/*" | "*/*" => MediaType::Json,
        "application/yaml" | "application/x-yaml" | "text/yaml" => MediaType::Yaml,
        xebec_schema::protobuf::MEDIA_TYPE => MediaType::Protobuf,
        _ => return None,
    };
    let mut range = MediaRange { media, ..MediaRange::default() };
    let mut weight = 1000;
    for (name, value) in parts.filter_map(|part| part.split_once('=')) {
        let value = value.trim().trim_matches('"');
        match name.trim() {
            "as" => value.clone_into(&mut range.kind),
            "g" => value.clone_into(&mut range.group),
            "v" => value.clone_into(&mut range.version),
            "q" => weight = thousandths(value)?,
            _ => {}
        }
    }
    (weight > 0).then_some((weight, range))
}

fn thousandths(text: &str) -> Option<u32> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let fraction: u32 = format!("{fraction:0<3}").get(..3)?.parse().ok()?;
    let whole: u32 = whole.parse().ok()?;
    Some((whole.min(1) * 1000 + fraction).min(1000))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn negotiate(accept: &str, has_table: bool) -> Option<(MediaType, ObjectForm)> {
        let mut headers = HeaderMap::new();
        headers.insert(ACCEPT, accept.parse().expect("a header"));
        form(&headers, has_table).ok()
    }

    #[test]
    fn first_supported_media_range_wins() {
        const KUBECTL: &str = "application/json;as=Table;v=v1;g=meta.k8s.io,application/json;as=Table;v=v1beta1;g=meta.k8s.io,application/json";
        assert_eq!(negotiate(KUBECTL, true), Some((MediaType::Json, ObjectForm::Table("meta.k8s.io/v1"))));
        assert_eq!(negotiate(KUBECTL, false), Some((MediaType::Json, ObjectForm::Whole)));
        assert_eq!(negotiate("application/json;as=Table;v=v1;g=meta.k8s.io", false), None);
        assert_eq!(
            negotiate("application/vnd.kubernetes.protobuf, */*", true),
            Some((MediaType::Json, ObjectForm::Whole))
        );
        assert_eq!(
            negotiate("application/vnd.kubernetes.protobuf", true),
            Some((MediaType::Protobuf, ObjectForm::Whole))
        );
        assert_eq!(
            negotiate("application/json;q=0.2, application/yaml;q=0.9", true),
            Some((MediaType::Yaml, ObjectForm::Whole))
        );
        assert_eq!(negotiate("application/json;q=0", true), None);
        assert_eq!(
            negotiate("application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1", true),
            Some((MediaType::Json, ObjectForm::Metadata("meta.k8s.io/v1")))
        );
        assert_eq!(negotiate("application/json;as=Table;g=else;v=v1,text/html", true), None);
        assert_eq!(form(&HeaderMap::new(), true).ok(), Some((MediaType::Json, ObjectForm::Whole)));
    }

    proptest! {
        #[test]
        fn parsing_headers_never_panics(text in "[ -~]{0,60}") {
            let _ = negotiate(&text, true);
        }
    }
}
