//! DaemonSets.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_model::DaemonSetUpdateType;
use xebec_model::daemon_set::spec::{self, update_strategy};
use xebec_model::daemon_set::status;

use super::cell_format::or_none;
use super::pod_template::{self, wide_columns};
use crate::resource::{Column, Strategy};

/// The strategy of DaemonSets.
pub(crate) struct DaemonSet;

impl Strategy for DaemonSet {
    fn default_fields(&self, object: &mut Object) {
        spec::REVISION_HISTORY_LIMIT.set_default(object, 10);
        update_strategy::TYPE.set_default(object, DaemonSetUpdateType::RollingUpdate);
        if update_strategy::TYPE.is(object, DaemonSetUpdateType::RollingUpdate) {
            update_strategy::rolling_update::MAX_UNAVAILABLE.set_default(object, 1);
        }
        if update_strategy::ROLLING_UPDATE.is_set(object) {
            update_strategy::rolling_update::MAX_UNAVAILABLE.set_default(object, 0);
            update_strategy::rolling_update::MAX_SURGE.set_default(object, 0);
        }
        pod_template::default_fields(object, spec::TEMPLATE);
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let nodes = LabelSelector::from_pairs(spec::template::spec::NODE_SELECTOR.get(object));
        let mut columns = vec![
            Column::new("DESIRED", status::DESIRED_NUMBER_SCHEDULED.get(object).to_string()),
            Column::new("CURRENT", status::CURRENT_NUMBER_SCHEDULED.get(object).to_string()),
            Column::new("READY", status::NUMBER_READY.get(object).to_string()),
            Column::new("UP-TO-DATE", status::UPDATED_NUMBER_SCHEDULED.get(object).to_string()),
            Column::new("AVAILABLE", status::NUMBER_AVAILABLE.get(object).to_string()),
            Column::new("NODE SELECTOR", or_none(&nodes.to_string())),
        ];
        columns.extend(wide_columns(object));
        columns
    }
}
