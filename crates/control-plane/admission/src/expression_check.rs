//! Checks the expressions of a webhook configuration or policy when it is written.
//!
//! An expression that cannot compile is refused. One that does not fit the type of a matched kind only
//! gets a warning in `status.typeChecking`, since one policy may serve several kinds.

use std::collections::BTreeMap;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_cel::Type;
use xebec_json::{Value, json};
use xebec_schema::{openapi_schemas, schema_table};

use crate::expression::Expression;
use crate::{Policy, Webhook};

/// The number of kinds that a policy is checked against, as in Kubernetes.
const MAX_CHECKED_KINDS: usize = 10;
/// The limits of the warnings, which are stored with the policy.
const MAX_WARNINGS: usize = 32;
const MAX_WARNING_CHARS: usize = 1024;

/// The type of a kind's objects in expressions.
#[derive(Debug)]
pub struct KindType {
    /// As Kubernetes prints a kind: `apps/v1, Kind=Deployment`.
    label: String,
    object: Type,
}

impl KindType {
    /// The type of a built-in kind, or of a custom kind with its `openAPIV3Schema`.
    #[must_use]
    pub fn new(api_version: &str, kind: &str, custom_schema: Option<&Value>) -> Self {
        let object =
            custom_schema.map_or_else(|| built_in_type(api_version, kind), Type::from_resource_schema);
        Self { label: format!("{api_version}, Kind={kind}"), object }
    }
}

#[allow(clippy::disallowed_methods, reason = "the keys are the names of types")]
fn built_in_type(api_version: &str, kind: &str) -> Type {
    let Some(root) = schema_table::for_kind(api_version, kind) else { return Type::Dyn };
    let schemas = openapi_schemas::reachable_from(vec![root]);
    let resolve = |reference: &str| schemas.get(reference.rsplit('/').next()?);
    Type::from_schema(&openapi_schemas::reference(root.name), &resolve)
}

/// The expressions of a webhook configuration or policy that do not compile.
#[must_use]
pub fn check_expressions(object: &Object) -> Vec<FieldError> {
    let webhooks = Webhook::compile_all(object);
    let policy = Policy::compile(object);
    let conditions = webhooks.iter().flat_map(|webhook| &webhook.conditions.0);
    conditions.chain(policy.expressions()).filter_map(field_error).collect()
}

fn field_error(expression: &Expression) -> Option<FieldError> {
    let Expression { path, source, program } = expression;
    if source.is_empty() {
        return Some(FieldError::required(path, "Required value: expression is not specified"));
    }
    let detail = program.as_ref().err()?;
    Some(FieldError::invalid(path, format!("Invalid value: {source:?}: {detail}")))
}

/// The `status.typeChecking` of a policy that matches `kinds`.
pub fn check_types(
    policy: &Object,
    kinds: impl Iterator<Item = KindType>,
    params: Option<KindType>,
) -> Value {
    let params = params.map_or(Type::Dyn, |params| params.object);
    let mut problems: BTreeMap<(usize, String), Vec<String>> = BTreeMap::new();
    for kind in kinds.take(MAX_CHECKED_KINDS) {
        let typed = Policy::compile_typed(policy, &kind.object, &params);
        for (position, expression) in typed.expressions().enumerate() {
            let Err(detail) = &expression.program else { continue };
            let line = format!("{}: {detail}", kind.label).chars().take(MAX_WARNING_CHARS).collect();
            problems.entry((position, expression.path.clone())).or_default().push(line);
        }
    }
    let problems = problems.into_iter().take(MAX_WARNINGS);
    let warnings: Vec<Value> =
        problems.map(|((_, path), lines)| json!({"fieldRef": path, "warning": lines.join("\n")})).collect();
    if warnings.is_empty() { json!({}) } else { json!({"expressionWarnings": warnings}) }
}
