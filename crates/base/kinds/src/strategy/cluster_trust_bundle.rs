//! ClusterTrustBundles.

use xebec_apimachinery::object::Object;
use xebec_model::cluster_trust_bundle;

use super::cell_format::or_none;
use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

/// The strategy of ClusterTrustBundles.
pub(crate) struct ClusterTrustBundle;

impl Strategy for ClusterTrustBundle {
    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &[cluster_trust_bundle::spec::SIGNER_NAME])
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![
            Column::new("NAME", object.name()),
            Column::new("SIGNERNAME", or_none(cluster_trust_bundle::spec::SIGNER_NAME.get(object))),
        ]
    }
}
