//! FlowSchemas and PriorityLevelConfigurations.

mod spec_rules;

use xebec_api::error::FieldError;
use xebec_api::object::Object;

use super::defaults::{map_mut, set_default, set_default_if_zero, spec};
use crate::resource::Strategy;

/// The strategy of FlowSchemas.
pub(crate) struct FlowSchema;

impl Strategy for FlowSchema {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        spec_rules::validate_schema(object)
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object) {
            set_default_if_zero(spec, "matchingPrecedence", 1000);
        }
    }
}

/// The strategy of PriorityLevelConfigurations.
pub(crate) struct PriorityLevelConfiguration;

impl Strategy for PriorityLevelConfiguration {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        spec_rules::validate_level(object)
    }

    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        for (field, shares) in [("limited", 30), ("exempt", 0)] {
            let Some(level) = map_mut(spec, field) else { continue };
            set_default(level, "nominalConcurrencyShares", shares);
            set_default(level, "lendablePercent", 0);
        }
        let response = map_mut(spec, "limited").and_then(|limited| map_mut(limited, "limitResponse"));
        let Some(queuing) = response.and_then(|response| map_mut(response, "queuing")) else { return };
        for (field, value) in [("handSize", 8), ("queues", 64), ("queueLengthLimit", 50)] {
            set_default_if_zero(queuing, field, value);
        }
    }
}
