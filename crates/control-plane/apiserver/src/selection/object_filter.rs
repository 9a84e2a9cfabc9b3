//! The target and selectors of a list or watch, evaluated on stored JSON.

use std::sync::Arc;

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::field_selector::FieldSelector;
use xebec_state::{ObjectEntry, json_scan};

use super::projection::FieldProjection;
use crate::Target;
use crate::authorizer::named_certificates::SecretNames;
use crate::store::codec;

/// The maximum length of both selectors together. A URL has no room for more.
const MAX_SELECTOR_BYTES: usize = 64 << 10;
/// The maximum number of their requirements, which a watch evaluates for every change.
const MAX_REQUIREMENTS: usize = 256;

/// The objects that a list or watch asks for.
pub(crate) struct ObjectFilter {
    pub(crate) target: Target,
    /// The storage name of the objects.
    pub(crate) resource: String,
    /// The fields that a watcher gets, if not all.
    pub(crate) projection: Option<Arc<FieldProjection>>,
    /// For the ingress: the only objects that a scan finds. Its watch follows their changes.
    pub(crate) named: Option<SecretNames>,
    labels: LabelSelector,
    fields: FieldSelector,
}

impl ObjectFilter {
    pub(crate) fn parse(target: &Target, labels: &str, fields: &str) -> Result<Self, ApiError> {
        check_limit("bytes", labels.len() + fields.len(), MAX_SELECTOR_BYTES)?;
        let labels = LabelSelector::parse(labels).map_err(|error| bad_request(error.to_string()))?;
        let fields = FieldSelector::parse(fields)?;
        check_limit("requirements", labels.len() + fields.len(), MAX_REQUIREMENTS)?;
        fields.check(&target.row)?;
        Ok(Self {
            target: target.clone(),
            resource: target.stored().row.storage_name().to_owned(),
            projection: None,
            named: None,
            labels,
            fields,
        })
    }

    pub(crate) fn has_selectors(&self) -> bool {
        !self.labels.is_empty() || !self.fields.is_empty()
    }

    /// The only namespace that can match.
    pub(crate) fn namespace(&self) -> Option<&str> {
        non_empty(&self.target.namespace).or_else(|| self.fields.required("metadata.namespace"))
    }

    /// The only name that can match.
    pub(crate) fn name(&self) -> Option<&str> {
        non_empty(&self.target.name).or_else(|| self.fields.required("metadata.name"))
    }

    /// The only node whose pods can match.
    pub(crate) fn node(&self) -> Option<&str> {
        if self.resource != "pods" {
            return None;
        }
        self.fields.required("spec.nodeName").and_then(non_empty)
    }

    /// Labels that every matching object has in its stored form. A conversion webhook may change labels.
    pub(crate) fn stored_labels(&self) -> Vec<(&str, &str)> {
        let has_webhook =
            self.target.row.custom.as_ref().is_some_and(|kind| kind.definition.webhook.is_some());
        if has_webhook { Vec::new() } else { self.labels.exact().collect() }
    }

    /// Whether an object with this key can match.
    pub(crate) fn matches_key(&self, namespace: &str, name: &str) -> bool {
        self.namespace().is_none_or(|only| only == namespace) && self.name().is_none_or(|only| only == name)
    }

    pub(crate) fn is_named(&self, namespace: &str, name: &str) -> bool {
        self.named.as_ref().is_none_or(|names| names.contains(&(namespace.to_owned(), name.to_owned())))
    }

    /// Whether the selectors match an object that is in the requested version.
    pub(crate) fn matches(&self, entry: &ObjectEntry) -> Result<bool, ApiError> {
        match self.matches_json(&entry.value) {
            Some(matches) => Ok(matches),
            None => self.fields.matches(&self.target.row, &codec::decode_lossy(entry)),
        }
    }

    /// Whether the selectors may match a stored object. It neither decodes nor converts the object.
    pub(crate) fn may_match(&self, value: &[u8], written_at: u64) -> bool {
        !self.target.row.serves_stored_bytes(value, written_at) || self.matches_json(value).unwrap_or(true)
    }

    /// `None` if it depends on a field that only the kind's strategy can compute.
    fn matches_json(&self, json: &[u8]) -> Option<bool> {
        if !self.labels.is_empty() && !self.labels.matches_labels(json_scan::labels(json)) {
            return Some(false);
        }
        self.fields.matches_known(|field| {
            let stored = json_scan::plain_text(json, field.split('.')).and_then(non_empty);
            // Every agent asks this about every new pod, and must not decode it to learn that it has no node.
            stored.or_else(|| (self.resource == "pods" && field == "spec.nodeName").then_some(""))
        })
    }
}

fn check_limit(unit: &str, count: usize, limit: usize) -> Result<(), ApiError> {
    if count <= limit {
        return Ok(());
    }
    Err(bad_request(format!("the selectors have {count} {unit}; the limit is {limit}")))
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
