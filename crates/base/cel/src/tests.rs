//! Tests of the whole crate, from source text to JSON.

mod language;
mod limits;
mod policies;
mod typing;

use xebec_json::{Value, json};

use crate::{Activation, CostBudget, Environment, REQUEST_BUDGET, Type};

fn evaluate_in(
    environment: &Environment,
    activation: &Activation<'_>,
    source: &str,
) -> Result<Value, String> {
    let program = environment.compile(source).map_err(|error| error.to_string())?;
    program.evaluate(activation, &mut CostBudget::new(REQUEST_BUDGET)).map_err(|error| error.to_string())
}

/// Evaluates with an `object` that has no schema.
fn evaluate(source: &str) -> Result<Value, String> {
    let object =
        json!({"spec": {"replicas": 3, "ports": [80, 443]}, "none": null, "text": "a".repeat(100_000)});
    let mut activation = Activation::default();
    activation.bind("object", &object);
    evaluate_in(&Environment::default().with("object", Type::Dyn).with_patch_types(), &activation, source)
}

#[track_caller]
fn assert_fails(result: Result<Value, String>, expected: &str) {
    assert!(result.as_ref().is_err_and(|error| error.contains(expected)), "{result:?} lacks {expected:?}");
}
