//! FlowSchemas and PriorityLevelConfigurations.

use xebec_apimachinery::object::Object;
use xebec_model::priority_level_configuration::spec as level;
use xebec_model::priority_level_configuration::spec::limited::limit_response::queuing;
use xebec_model::{condition, flow_schema, priority_level_configuration};

use super::cell_format::cell;
use super::defaults::set_default_if_zero;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The strategy of FlowSchemas.
pub(crate) struct FlowSchema;

impl Strategy for FlowSchema {
    fn default_fields(&self, object: &mut Object) {
        set_default_if_zero(object, flow_schema::spec::MATCHING_PRECEDENCE, 1000);
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let is_dangling = condition::STATUS.find(condition::get(object, "Dangling"));
        vec![
            Column::new("NAME", object.name()),
            Column::new("PRIORITYLEVEL", flow_schema::spec::priority_level_configuration::NAME.get(object)),
            Column::new("MATCHINGPRECEDENCE", cell(object, flow_schema::spec::MATCHING_PRECEDENCE)),
            Column::new("DISTINGUISHERMETHOD", cell(object, flow_schema::spec::distinguisher_method::TYPE)),
            Column::new("AGE", age(object, now)),
            Column::new("MISSINGPL", is_dangling.map_or("?", |status| status.as_str())),
        ]
    }
}

/// The strategy of PriorityLevelConfigurations.
pub(crate) struct PriorityLevelConfiguration;

impl Strategy for PriorityLevelConfiguration {
    fn default_fields(&self, object: &mut Object) {
        priority_level_configuration::SPEC.ensure(object);
        if level::LIMITED.is_set(object) {
            level::limited::NOMINAL_CONCURRENCY_SHARES.set_default(object, 30);
            level::limited::LENDABLE_PERCENT.set_default(object, 0);
        }
        if level::EXEMPT.is_set(object) {
            level::exempt::NOMINAL_CONCURRENCY_SHARES.set_default(object, 0);
            level::exempt::LENDABLE_PERCENT.set_default(object, 0);
        }
        if level::limited::limit_response::QUEUING.is_set(object) {
            set_default_if_zero(object, queuing::HAND_SIZE, 8);
            set_default_if_zero(object, queuing::QUEUES, 64);
            set_default_if_zero(object, queuing::QUEUE_LENGTH_LIMIT, 50);
        }
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![
            Column::new("TYPE", level::TYPE.get(object)),
            Column::new("NOMINALCONCURRENCYSHARES", cell(object, level::limited::NOMINAL_CONCURRENCY_SHARES)),
            Column::new("QUEUES", cell(object, queuing::QUEUES)),
            Column::new("HANDSIZE", cell(object, queuing::HAND_SIZE)),
            Column::new("QUEUELENGTHLIMIT", cell(object, queuing::QUEUE_LENGTH_LIMIT)),
        ]
    }
}
