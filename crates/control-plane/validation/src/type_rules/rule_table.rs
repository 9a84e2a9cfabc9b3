//! Collects the rules of each field from the schema table and from `field_rules.txt`, which explains the words.

use std::collections::HashMap;
use std::sync::LazyLock;

use xebec_model::object::STATUS;
use xebec_schema::schema_table::{self, FieldSchema, JSON_SCHEMA, OBJECT_META, Scalar, Shape, TypeSchema};

use super::field_rules::{FieldRule, FieldRules, RuleScope, ValueRule};
use super::formats;

/// By the name of a type. Every struct of every write is looked up here.
type RuleTable = HashMap<&'static str, Vec<FieldRules>, foldhash::fast::FixedState>;

static RULES: LazyLock<RuleTable> = LazyLock::new(|| {
    let declared =
        |schema: &'static TypeSchema| (schema.name, schema.fields.iter().map(declared_rules).collect());
    let mut table: RuleTable = schema_table::all().iter().map(declared).collect();
    let lines = include_str!("field_rules.txt").lines();
    for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        assert!(add_line(&mut table, line).is_some(), "invalid line in field_rules.txt: {line}");
    }
    for fields in table.values_mut() {
        fields.retain(FieldRules::has_effect);
        fields.shrink_to_fit();
    }
    table
});

/// The fields of a type that have rules, or fields of their own.
pub(super) fn rules_for(schema: &TypeSchema) -> &'static [FieldRules] {
    &RULES[schema.name]
}

fn declared_rules(field: &'static FieldSchema) -> FieldRules {
    // Go cannot tell a missing number, boolean or struct from its zero value.
    let can_be_missing =
        field.pointer || matches!(field.shape, Shape::Scalar(Scalar::String) | Shape::List(_));
    let is_required = field.required && can_be_missing;
    let inner = field.shape.reference().and_then(schema_table::get).filter(|inner| inner.scalar.is_none());
    let is_checked_apart =
        |inner: &TypeSchema| matches!(inner.name, OBJECT_META | JSON_SCHEMA) || field.name == STATUS.name();
    let mut rules = FieldRules {
        field,
        presence: if is_required { RuleScope::OutsideStatus } else { RuleScope::Never },
        choice: if field.values().next().is_some() { RuleScope::OutsideStatus } else { RuleScope::Never },
        has_inner_rules: inner.is_some_and(|inner| !is_checked_apart(inner)),
        is_union_member: false,
        of_field: Vec::new(),
        of_values: Vec::new(),
    };
    for word in field.rules.split_terminator(',') {
        assert!(add_rule(&mut rules, word).is_some(), "the schema table has the unknown rule {word}");
    }
    rules
}

/// `None` if the line has an unknown rule, or names no field of the table.
fn add_line(table: &mut RuleTable, line: &'static str) -> Option<()> {
    let mut words = line.split(' ');
    let type_names = words.next()?;
    let field_names = words.next()?;
    for type_name in type_names.split(',') {
        let is_named =
            |name: &str| name.strip_suffix(type_name).is_some_and(|package| package.ends_with('.'));
        let types = table.iter_mut().filter(|(name, _)| is_named(name));
        let mut fields: Vec<_> = types.flat_map(|(_, fields)| fields).collect();
        for field_name in field_names.split(',') {
            let mut named = fields.iter_mut().filter(|rules| rules.field.name == field_name).peekable();
            named.peek()?;
            for rules in named {
                words.clone().try_for_each(|word| add_rule(rules, word))?;
            }
        }
    }
    Some(())
}

fn add_rule(rules: &mut FieldRules, word: &'static str) -> Option<()> {
    match word.split_once(':').unwrap_or((word, "")) {
        ("required", _) => rules.presence = RuleScope::Always,
        ("optional", _) => rules.presence = RuleScope::Never,
        ("enum", _) => rules.choice = RuleScope::Always,
        ("opaque", _) => {
            rules.has_inner_rules = false;
            rules.choice = RuleScope::Never;
        }
        ("union", _) => rules.is_union_member = true,
        ("unique", key) => match rules.of_field.last_mut() {
            Some(FieldRule::Unique(keys)) => keys.push(key),
            _ => rules.of_field.push(FieldRule::Unique(key.split_terminator(',').collect())),
        },
        ("max-items", count) => rules.of_field.push(FieldRule::MaxItems(count.parse().ok()?)),
        ("keys", format) => rules.of_field.push(FieldRule::Keys(formats::by_name(format)?)),
        ("not-blank", _) => rules.of_field.push(FieldRule::NotBlank),
        ("amounts", _) => rules.of_field.push(FieldRule::Amounts),
        ("at-most", other) => rules.of_field.push(FieldRule::AtMost(other)),
        ("needs", other) => rules.of_field.push(FieldRule::Needs(other)),
        ("min", number) => rules.of_values.push(ValueRule::Min(number.parse().ok()?)),
        ("max", number) => rules.of_values.push(ValueRule::Max(number.parse().ok()?)),
        ("positive", _) => rules.of_values.push(ValueRule::Positive),
        ("true", _) => rules.of_values.push(ValueRule::True),
        ("max-bytes", count) => rules.of_values.push(ValueRule::MaxBytes(count.parse().ok()?)),
        ("one-of", values) => rules.of_values.push(ValueRule::OneOf(values.split('|').collect())),
        (format, _) => rules.of_values.push(ValueRule::Format(formats::by_name(format)?)),
    }
    Some(())
}
