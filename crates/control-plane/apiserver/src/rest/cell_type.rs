//! The columns of built-in kinds whose cells are numbers or booleans in a Table, as in Kubernetes.
//! Dashboards sort by them.

use xebec_json::Value;

const INTEGER_COLUMNS: &[(&str, &[&str])] = &[
    ("ConfigMap", &["DATA"]),
    ("ControllerRevision", &["REVISION"]),
    ("CronJob", &["ACTIVE"]),
    ("DaemonSet", &["DESIRED", "CURRENT", "READY", "UP-TO-DATE", "AVAILABLE"]),
    ("Deployment", &["UP-TO-DATE", "AVAILABLE"]),
    ("Event", &["COUNT"]),
    ("FlowSchema", &["MATCHINGPRECEDENCE"]),
    ("HorizontalPodAutoscaler", &["MAXPODS", "REPLICAS"]),
    ("MutatingAdmissionPolicy", &["MUTATIONS"]),
    ("MutatingWebhookConfiguration", &["WEBHOOKS"]),
    ("PodDisruptionBudget", &["ALLOWED DISRUPTIONS"]),
    ("PriorityClass", &["VALUE"]),
    ("ReplicaSet", &["DESIRED", "CURRENT", "READY"]),
    ("ReplicationController", &["DESIRED", "CURRENT", "READY"]),
    ("Secret", &["DATA"]),
    ("ValidatingAdmissionPolicy", &["VALIDATIONS"]),
    ("ValidatingWebhookConfiguration", &["WEBHOOKS"]),
];

const BOOLEAN_COLUMNS: &[(&str, &[&str])] = &[
    ("CSIDriver", &["ATTACHREQUIRED", "PODINFOONMOUNT", "STORAGECAPACITY", "REQUIRESREPUBLISH"]),
    ("CustomResourceDefinition", &["ESTABLISHED"]),
    ("PriorityClass", &["GLOBAL-DEFAULT"]),
    ("StorageClass", &["ALLOWVOLUMEEXPANSION"]),
    ("VolumeAttachment", &["ATTACHED"]),
];

/// The JSON type of the cells of a column.
#[derive(Clone, Copy)]
pub(super) enum CellType {
    Text,
    Integer,
    Boolean,
}

impl CellType {
    pub(super) fn for_column(kind: &str, header: &str) -> Self {
        let is_in = |columns: &[(&str, &[&str])]| {
            columns.iter().any(|(owner, headers)| *owner == kind && headers.contains(&header))
        };
        if is_in(INTEGER_COLUMNS) {
            Self::Integer
        } else if is_in(BOOLEAN_COLUMNS) {
            Self::Boolean
        } else {
            Self::Text
        }
    }

    /// The name in a column definition.
    pub(super) fn as_str(self) -> &'static str {
        match self {
            Self::Text => "string",
            Self::Integer => "integer",
            Self::Boolean => "boolean",
        }
    }

    /// The cell for a printed value. A field that is not set counts as 0 or false.
    pub(super) fn cell(self, text: String) -> Value {
        match self {
            Self::Text => text.into(),
            Self::Integer => text.parse::<i64>().unwrap_or_default().into(),
            Self::Boolean => (text == "true").into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use xebec_kinds::{resource_table, table_view};

    use super::*;

    #[test]
    fn every_typed_column_exists() {
        for (kind, typed) in INTEGER_COLUMNS.iter().chain(BOOLEAN_COLUMNS) {
            let row = resource_table::resolve(&kind.to_lowercase()).expect(kind);
            let headers = table_view::headers(row, true, false);
            assert!(typed.iter().all(|header| headers.contains(header)), "{kind}: {headers:?}");
        }
    }
}
