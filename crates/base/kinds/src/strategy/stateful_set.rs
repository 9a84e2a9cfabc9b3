//! StatefulSets.

use xebec_apimachinery::object::Object;
use xebec_model::stateful_set::spec::{
    persistent_volume_claim_retention_policy as retention_policy, update_strategy,
};
use xebec_model::stateful_set::{spec, status};
use xebec_model::{
    ClaimPhase, ClaimRetention, PersistentVolumeClaimTemplate, PodManagementPolicy, StatefulSetUpdateType,
    VolumeMode, persistent_volume_claim_template as claim_template,
};

use super::pod_template::{self, wide_columns};
use crate::resource::{Column, Strategy};

/// The strategy of StatefulSets.
pub(crate) struct StatefulSet;

impl Strategy for StatefulSet {
    fn default_fields(&self, object: &mut Object) {
        spec::REPLICAS.set_default(object, 1);
        spec::POD_MANAGEMENT_POLICY.set_default(object, PodManagementPolicy::OrderedReady);
        spec::REVISION_HISTORY_LIMIT.set_default(object, 10);
        spec::SERVICE_NAME.set_default(object, "");
        retention_policy::WHEN_DELETED.set_default(object, ClaimRetention::Retain);
        retention_policy::WHEN_SCALED.set_default(object, ClaimRetention::Retain);
        default_update(object);
        pod_template::default_fields(object, spec::TEMPLATE);
        spec::VOLUME_CLAIM_TEMPLATES.items_mut(object).for_each(default_claim);
    }

    fn ruled_out_field(&self, object: &Object) -> Option<&'static [&'static str]> {
        let is_manual = update_strategy::TYPE.is(object, StatefulSetUpdateType::OnDelete);
        is_manual.then_some(update_strategy::ROLLING_UPDATE.path())
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let ready = status::READY_REPLICAS.get(object);
        let desired = spec::REPLICAS.get(object);
        let [containers, images, _] = wide_columns(object);
        vec![pod_template::ready_column(object, ready, desired), containers, images]
    }
}

/// Sets the defaults of a claim template, as for a PersistentVolumeClaim.
pub fn default_claim(claim: &mut PersistentVolumeClaimTemplate) {
    claim_template::API_VERSION.set(claim, "v1");
    claim_template::KIND.set(claim, "PersistentVolumeClaim");
    claim_template::spec::VOLUME_MODE.set_default(claim, VolumeMode::Filesystem);
    claim_template::status::PHASE.set_default(claim, ClaimPhase::Pending);
}

/// Sets the default update strategy. A strategy that is set without parameters gets none.
fn default_update(set: &mut Object) {
    if update_strategy::TYPE.text(set).is_empty() {
        update_strategy::TYPE.set(set, StatefulSetUpdateType::RollingUpdate);
        update_strategy::ROLLING_UPDATE.ensure(set);
    }
    if update_strategy::TYPE.is(set, StatefulSetUpdateType::RollingUpdate)
        && update_strategy::ROLLING_UPDATE.is_set(set)
    {
        update_strategy::rolling_update::PARTITION.set_default(set, 0);
        update_strategy::rolling_update::MAX_UNAVAILABLE.set_default(set, 1);
    }
}
