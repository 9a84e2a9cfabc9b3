//! Evaluates `x-kubernetes-validations`. On an unchanged value, only the rules that use `oldSelf` run.

use xebec_cel::{Activation, CompileError, CostBudget, EvalError, Program};
use xebec_json::Value;
use xebec_model::JsonSchema;
use xebec_model::field::{Field, Text};
use xebec_model::json_schema::{ADDITIONAL_PROPERTIES, PROPERTIES};
use xebec_model::validation_rule::{
    FIELD_PATH, MESSAGE, MESSAGE_EXPRESSION, OPTIONAL_OLD_SELF, REASON, RULE,
};
use xebec_schema::field_path::{FieldPath, PathSegment};

use super::correlation::CorrelatedValue;
use crate::findings::{Findings, MAX_FINDINGS, Violation, quote};

/// A longer result of `messageExpression` is ignored, as in Kubernetes.
const MAX_MESSAGE_BYTES: usize = 5 << 10;

#[derive(Debug)]
pub(crate) struct ValidationRule {
    program: Result<Program, CompileError>,
    is_transition: bool,
    has_optional_old: bool,
    message: Option<String>,
    message_program: Option<Program>,
    reason: String,
    field_path: Option<String>,
}

impl ValidationRule {
    pub(crate) fn compile(rule: &xebec_model::ValidationRule, schema: &JsonSchema) -> Self {
        let given = |field: Field<_, Text>| Some(field.get(rule).trim()).filter(|value| !value.is_empty());
        let program = Program::parse(RULE.get(rule).trim());
        Self {
            is_transition: program.as_ref().is_ok_and(|program| program.uses("oldSelf")),
            program,
            has_optional_old: OPTIONAL_OLD_SELF.get(rule),
            message: given(MESSAGE).map(str::to_owned),
            message_program: given(MESSAGE_EXPRESSION).and_then(|source| Program::parse(source).ok()),
            reason: REASON.get(rule).to_owned(),
            field_path: given(FIELD_PATH).and_then(|path| resolve_field_path(path, schema)),
        }
    }

    fn check(
        &self,
        subject: CorrelatedValue<'_>,
        budget: &mut CostBudget,
    ) -> Result<Option<Violation>, EvalError> {
        let CorrelatedValue { node, value, old } = subject;
        let program = self
            .program
            .as_ref()
            .map_err(|error| EvalError::Failed(format!("rule compile error: {error}")))?;
        let mut activation = Activation::default();
        activation.bind_typed("self", value, &node.self_type);
        match old.filter(|old| !old.is_null()) {
            old if self.has_optional_old => activation.bind_optional("oldSelf", old, &node.self_type),
            Some(old) => activation.bind_typed("oldSelf", old, &node.self_type),
            None if self.is_transition => return Ok(None),
            None => {}
        }
        if program.evaluate(&activation, budget)? == true {
            return Ok(None);
        }
        let message = self.message(&activation, budget)?;
        Ok(Some(match self.reason.as_str() {
            "FieldValueForbidden" => Violation::forbidden(&message),
            "FieldValueRequired" => Violation::required(&message),
            "FieldValueDuplicate" => Violation::duplicate(&quote(value)),
            _ => Violation::invalid(value, &message),
        }))
    }

    fn message(&self, activation: &Activation<'_>, budget: &mut CostBudget) -> Result<String, EvalError> {
        let is_usable = |line: &str| (1..=MAX_MESSAGE_BYTES).contains(&line.len()) && !line.contains('\n');
        match self.message_program.as_ref().map(|program| program.evaluate(activation, budget)) {
            Some(Ok(Value::String(line))) if is_usable(line.trim()) => Ok(line.trim().to_owned()),
            Some(Err(error @ (EvalError::CostLimit | EvalError::BudgetExhausted))) => Err(error),
            _ => Ok(self.message.clone().unwrap_or_else(|| format!("failed rule: {}", self.title()))),
        }
    }

    fn title(&self) -> &str {
        self.message
            .as_deref()
            .unwrap_or_else(|| self.program.as_ref().map_or("correct the definition", Program::source))
    }

    fn explain(&self, error: &EvalError) -> String {
        let cause = match error {
            EvalError::BudgetExhausted => return error.to_string(),
            EvalError::CostLimit => "no further validation rules will be run due to call cost exceeds limit",
            EvalError::Failed(why) if why == "no such overload" => {
                "call arguments did not match a supported operator, function or macro signature"
            }
            EvalError::Failed(why) => return format!("{why} evaluating rule: {}", self.title()),
        };
        format!("'{error}': {cause} for rule: {}", self.title())
    }
}

/// Turns a `fieldPath` such as `.limits['a.b']` into `limits[a.b]`, if the schema has that field.
pub(crate) fn resolve_field_path(mut rest: &str, mut schema: &JsonSchema) -> Option<String> {
    let mut resolved = String::new();
    while !rest.is_empty() {
        let (name, after) = match rest.strip_prefix('.') {
            Some(dotted) => dotted.split_at(dotted.find(['.', '[']).unwrap_or(dotted.len())),
            None => rest.strip_prefix("['")?.split_once("']")?,
        };
        let name = name.replace(r"\'", "'").replace(r"\\", r"\");
        let property = PROPERTIES.get(schema).json(&name);
        resolved.extend(if property.is_some() { [".", &name, ""] } else { ["[", &name, "]"] });
        schema = JsonSchema::from_json(property.or(ADDITIONAL_PROPERTIES.find(schema))?);
        rest = after;
    }
    Some(resolved.strip_prefix('.').unwrap_or(&resolved).to_owned())
}

/// No further rule runs.
pub(super) struct PassEnd;

pub(super) struct RulePass<'p> {
    pub(super) budget: &'p mut CostBudget,
    pub(super) findings: &'p mut Findings,
}

impl RulePass<'_> {
    pub(super) fn visit(
        &mut self,
        subject: CorrelatedValue<'_>,
        in_unchanged: bool,
        path: &FieldPath<'_>,
    ) -> Result<(), PassEnd> {
        let node = subject.node;
        if !node.has_rules || subject.value.is_null() {
            return Ok(());
        }
        let is_unchanged = in_unchanged || subject.is_unchanged();
        let children =
            self.budget.charge(node.rules.len()).and_then(|()| subject.children(self.budget)).map_err(
                |error| {
                    self.findings.add(path, Violation::invalid(subject.value, &error.to_string()));
                    PassEnd
                },
            )?;
        for rule in node.rules.iter().filter(|rule| rule.is_transition || !is_unchanged) {
            self.run(rule, subject, path)?;
        }
        for (segment, child) in children {
            let segment = match segment {
                PathSegment::Field(key) if node.properties.is_empty() => PathSegment::Key(key),
                other => other,
            };
            self.visit(child, is_unchanged, &path.child(segment))?;
        }
        Ok(())
    }

    fn run(
        &mut self,
        rule: &ValidationRule,
        subject: CorrelatedValue<'_>,
        path: &FieldPath<'_>,
    ) -> Result<(), PassEnd> {
        match rule.check(subject, self.budget) {
            Ok(None) => {}
            Ok(Some(violation)) => {
                let path =
                    rule.field_path.as_ref().map_or(*path, |field| path.child(PathSegment::Field(field)));
                self.findings.add(&path, violation);
            }
            Err(error) => {
                self.findings.add(
                    path,
                    Violation::invalid(&subject.node.types.join(",").into(), &rule.explain(&error)),
                );
                if !matches!(error, EvalError::Failed(_)) {
                    return Err(PassEnd);
                }
            }
        }
        if self.findings.errors.len() < MAX_FINDINGS { Ok(()) } else { Err(PassEnd) }
    }
}
