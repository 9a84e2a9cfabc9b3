//! PriorityClasses.

use xebec_apimachinery::object::Object;
use xebec_model::{PreemptionPolicy, priority_class};

use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The strategy of PriorityClasses.
pub(crate) struct PriorityClass;

impl Strategy for PriorityClass {
    fn counts_for_generation(&self, _field: &str) -> bool {
        false
    }

    fn default_fields(&self, object: &mut Object) {
        // A missing value is zero.
        priority_class::VALUE.set_default(object, 0);
        priority_class::PREEMPTION_POLICY.set_default(object, PreemptionPolicy::PreemptLowerPriority);
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        vec![
            Column::new("NAME", object.name()),
            Column::new("VALUE", priority_class::VALUE.get(object).to_string()),
            Column::new("GLOBAL-DEFAULT", priority_class::GLOBAL_DEFAULT.get(object).to_string()),
            Column::new("AGE", age(object, now)),
            Column::new("PREEMPTIONPOLICY", priority_class::PREEMPTION_POLICY.text(object)),
        ]
    }
}
