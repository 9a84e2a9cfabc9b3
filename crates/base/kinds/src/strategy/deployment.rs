//! Deployments.

use xebec_apimachinery::object::Object;
use xebec_model::DeploymentUpdateType;
use xebec_model::deployment::{spec, status};

use super::pod_template::{self, wide_columns};
use crate::resource::{Column, Strategy};

/// The strategy of Deployments.
pub(crate) struct Deployment;

impl Strategy for Deployment {
    fn default_fields(&self, object: &mut Object) {
        spec::REPLICAS.set_default(object, 1);
        spec::REVISION_HISTORY_LIMIT.set_default(object, 10);
        spec::PROGRESS_DEADLINE_SECONDS.set_default(object, 600);
        spec::strategy::TYPE.set_default(object, DeploymentUpdateType::RollingUpdate);
        if spec::strategy::TYPE.is(object, DeploymentUpdateType::RollingUpdate) {
            spec::strategy::rolling_update::MAX_UNAVAILABLE.set_default(object, "25%");
            spec::strategy::rolling_update::MAX_SURGE.set_default(object, "25%");
        }
        pod_template::default_fields(object, spec::TEMPLATE);
    }

    fn ruled_out_field(&self, object: &Object) -> Option<&'static [&'static str]> {
        let recreates = spec::strategy::TYPE.is(object, DeploymentUpdateType::Recreate);
        recreates.then_some(spec::strategy::ROLLING_UPDATE.path())
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let ready = status::READY_REPLICAS.get(object);
        let desired = spec::REPLICAS.get(object);
        let mut columns = vec![
            pod_template::ready_column(object, ready, desired),
            Column::new("UP-TO-DATE", status::UPDATED_REPLICAS.get(object).to_string()),
            Column::new("AVAILABLE", status::AVAILABLE_REPLICAS.get(object).to_string()),
        ];
        columns.extend(wide_columns(object));
        columns
    }
}
