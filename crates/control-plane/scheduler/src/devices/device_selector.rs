//! The CEL selectors of a DeviceClass or a request. A device must match all of them.

use xebec_cel::{Activation, CostBudget, Program, Type};
use xebec_json::Value;
use xebec_model::device_selector::cel;
use xebec_model::field::Items;

/// The cost of one evaluation, as in Kubernetes.
const MAX_COST_UNITS: u64 = 1_000_000;

#[derive(Debug)]
pub(super) struct DeviceSelector {
    programs: Vec<Program>,
}

impl DeviceSelector {
    /// Parses the field `selectors`.
    pub(super) fn parse(selectors: Items<'_, xebec_model::DeviceSelector>) -> Result<Self, String> {
        let parse = |selector| Program::parse(cel::EXPRESSION.get(selector));
        let programs = selectors.map(parse).collect::<Result<_, _>>();
        Ok(Self { programs: programs.map_err(|error| format!("CEL compile error: {error}"))? })
    }

    /// `device` has the form of [`Type::device`].
    pub(super) fn matches(&self, device: &Value) -> Result<bool, String> {
        let device_type = Type::device();
        let mut activation = Activation::default();
        activation.bind_typed("device", device, &device_type);
        for program in &self.programs {
            match program.evaluate(&activation, &mut CostBudget::new(MAX_COST_UNITS)) {
                Ok(Value::Bool(true)) => {}
                Ok(Value::Bool(false)) => return Ok(false),
                Ok(_) => return Err("CEL runtime error: the result is not a boolean".to_owned()),
                Err(error) => return Err(format!("CEL runtime error: {error}")),
            }
        }
        Ok(true)
    }
}
