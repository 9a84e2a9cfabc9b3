//! Walks a value and checks types, fields, list types and branches. It skips what is unchanged.

use std::collections::HashSet;

use xebec_cel::{CostBudget, EvalError};
use xebec_json::{Map, Value};
use xebec_schema::field_path::{FieldPath, PathSegment};

use super::correlation::{CorrelatedValue, identity};
use crate::embedded;
use crate::findings::{Findings, Violation};
use crate::schema_node::{Junctor, SchemaNode, array};

/// Doubles represent all integers up to this one.
const MAX_EXACT_INTEGER: f64 = (1_u64 << 53) as f64;
const REPORT_UNITS: usize = 10;

/// Fails only when the budget ends.
type PassResult<T = ()> = Result<T, EvalError>;

pub(super) struct OpenApiPass<'p> {
    pub(super) budget: &'p mut CostBudget,
    pub(super) findings: &'p mut Findings,
}

impl OpenApiPass<'_> {
    pub(super) fn visit(&mut self, subject: CorrelatedValue<'_>, path: &FieldPath<'_>) -> PassResult {
        let CorrelatedValue { node, value, .. } = subject;
        self.budget.charge(1)?;
        if subject.is_unchanged() || value.is_null() && (node.is_nullable || node.types.is_empty()) {
            return Ok(());
        }
        if !has_type(value, &node.types) {
            return self.report(path, Violation::wrong_type(type_name(value), &node.types.join(","), path));
        }
        self.check_value(subject, path)?;
        for (junctor, branches) in &node.junctors {
            self.check_junctor(*junctor, branches, value, path)?;
        }
        for (segment, child) in subject.children(self.budget)? {
            self.visit(child, &path.child(segment))?;
        }
        Ok(())
    }

    fn check_value(&mut self, subject: CorrelatedValue<'_>, path: &FieldPath<'_>) -> PassResult {
        let CorrelatedValue { node, value, old } = subject;
        for constraint in &node.constraints {
            if let Some(violation) = constraint.check(value, path, self.budget)? {
                self.report(path, violation)?;
            }
        }
        if node.is_embedded {
            embedded::validate(value, path, self.findings);
        }
        match (value, &node.list_keys) {
            (Value::Object(fields), _) => self.check_fields(node, fields, path),
            (Value::Array(items), Some(keys)) => self.check_unique(items, old.map_or(&[], array), keys, path),
            _ => Ok(()),
        }
    }

    #[allow(clippy::disallowed_methods, reason = "the user's schema names the fields")]
    fn check_fields(&mut self, node: &SchemaNode, fields: &Map, path: &FieldPath<'_>) -> PassResult {
        self.budget.charge(node.required.len())?;
        for name in node.required.iter().filter(|name| !fields.contains_key(name)) {
            self.report(&path.child(PathSegment::Field(name)), Violation::required(""))?;
        }
        for name in fields
            .keys()
            .filter(|name| node.forbids_additional && !node.properties.contains_key(name.as_str()))
        {
            let detail = format!("{}.{name} in body is a forbidden property", path.to_text());
            self.report(path, Violation::invalid(&name.as_str().into(), &detail))?;
        }
        Ok(())
    }

    /// A list that had duplicates before may have them again.
    fn check_unique(
        &mut self,
        items: &[Value],
        old: &[Value],
        keys: &[String],
        path: &FieldPath<'_>,
    ) -> PassResult {
        let duplicates = self.find_duplicates(items, keys)?;
        if !duplicates.is_empty() && self.find_duplicates(old, keys)?.is_empty() {
            for (index, shown) in duplicates {
                self.report(&path.child(PathSegment::Index(index)), Violation::duplicate(&shown))?;
            }
        }
        Ok(())
    }

    fn find_duplicates(&mut self, items: &[Value], keys: &[String]) -> PassResult<Vec<(usize, String)>> {
        let mut seen = HashSet::new();
        let mut duplicates = Vec::new();
        for (index, item) in items.iter().enumerate() {
            duplicates.extend(seen.replace(identity(item, keys, self.budget)?).map(|shown| (index, shown)));
        }
        Ok(duplicates)
    }

    fn check_junctor(
        &mut self,
        junctor: Junctor,
        branches: &[SchemaNode],
        value: &Value,
        path: &FieldPath<'_>,
    ) -> PassResult {
        let mut valid = 0;
        let mut closest = Vec::new();
        for node in branches {
            let mut findings = Findings::default();
            OpenApiPass { budget: self.budget, findings: &mut findings }
                .visit(CorrelatedValue { node, value, old: None }, path)?;
            match findings.errors.len() {
                0 if junctor == Junctor::AnyOf => return Ok(()),
                0 => valid += 1,
                errors if closest.is_empty() || errors < closest.len() => closest = findings.errors,
                _ => {}
            }
        }
        if let Some(demand) = unmet_demand(junctor, valid, branches.len()) {
            self.report(path, Violation::invalid(value, &format!("{:?} must {demand}", path.to_text())))?;
            if valid == 0 || junctor == Junctor::AllOf {
                self.findings.extend(closest);
            }
        }
        Ok(())
    }

    fn report(&mut self, path: &FieldPath<'_>, violation: Violation) -> PassResult {
        self.budget.charge_bytes(violation.message.len())?;
        self.findings.add(path, violation);
        self.budget.charge(REPORT_UNITS)
    }
}

fn unmet_demand(junctor: Junctor, valid: usize, branches: usize) -> Option<String> {
    const ONE_OF: &str = "validate one and only one schema (oneOf)";
    match (junctor, valid) {
        (Junctor::AllOf, _) if valid < branches => Some("validate all the schemas (allOf)".into()),
        (Junctor::AnyOf, 0) => Some("validate at least one schema (anyOf)".into()),
        (Junctor::OneOf, 0) => Some(format!("{ONE_OF}. Found none valid")),
        (Junctor::OneOf, 2..) => Some(format!("{ONE_OF}. Found {valid} valid alternatives")),
        (Junctor::Not, 1..) => Some("not validate the schema (not)".into()),
        _ => None,
    }
}

fn has_type(value: &Value, types: &[&str]) -> bool {
    types.is_empty() || types.contains(&type_name(value)) || value.is_number() && types.contains(&"number")
}

fn type_name(value: &Value) -> &'static str {
    let is_whole = |number: f64| number.fract() == 0.0 && number.abs() < MAX_EXACT_INTEGER;
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_i64() || number.as_f64().is_some_and(is_whole) => "integer",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}
