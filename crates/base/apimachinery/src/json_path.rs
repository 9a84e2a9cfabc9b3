//! JSONPath with the semantics of kubectl, such as `.spec.ports[0].port`, `.items[*].metadata.name`,
//! `..image` or `.conditions[?(@.type=="Ready")].status`. A path without a match yields no results and no
//! error.

mod parse;
mod template;

pub use template::JsonPathTemplate;

use std::cell::Cell;

use xebec_json::Value;

use crate::object::Object;

/// How many values [`JsonPath::first`] visits. Each union or descent multiplies their number.
const MAX_VISITED_VALUES: usize = 100_000;

/// A parsed path.
#[derive(Clone, Debug, PartialEq)]
pub struct JsonPath(Vec<PathStep>);

/// A step from a value to some of its descendants.
#[derive(Clone, Debug, PartialEq)]
enum PathStep {
    /// The entry with this key.
    Key(String),
    /// The item at this index. Negative indices count from the end.
    Index(i64),
    /// The items from the first index up to, but not including, the second.
    Slice(Option<i64>, Option<i64>),
    /// Every item or entry.
    All,
    /// The value itself and all its descendants.
    Descend,
    /// The results of several steps.
    Union(Vec<PathStep>),
    /// The items that match a filter.
    Filter(FilterExpression),
}

/// A comparison such as `@.type == "Ready"`, or a test for existence.
#[derive(Clone, Debug, PartialEq)]
struct FilterExpression {
    path: JsonPath,
    test: Option<(Comparison, Value)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

impl JsonPath {
    /// Parses a path. The braces and the leading dot are optional.
    ///
    /// # Errors
    /// The message names the error and its position.
    pub fn parse(text: &str) -> Result<Self, String> {
        parse::parse_relaxed(text)
    }

    /// Returns all values that match the path.
    pub fn find<'a>(&self, value: &'a Value) -> Vec<&'a Value> {
        search(&self.0, value, &Cell::new(usize::MAX))
    }

    /// The first match in an object. The search gives up after a fixed amount of work, so a server can
    /// run paths that its users wrote.
    pub fn first(&self, object: &Object) -> Option<Value> {
        let budget = Cell::new(MAX_VISITED_VALUES);
        let first = |steps: &[PathStep], root: &Value| search(steps, root, &budget).first().copied().cloned();
        match self.0.as_slice() {
            [PathStep::Key(field), rest @ ..] => first(rest, object.as_map().get(field)?),
            steps => first(steps, &object.clone().into_value()),
        }
    }

    /// Returns the matching values as text, separated by spaces.
    pub fn text(&self, value: &Value) -> String {
        let found: Vec<String> = self.find(value).into_iter().map(scalar).collect();
        found.join(" ")
    }
}

/// Formats a string without quotes, and other values as JSON.
pub fn scalar(value: &Value) -> String {
    match value {
        Value::String(text) => text.to_string(),
        Value::Null => String::new(),
        other => other.to_string(),
    }
}

/// Follows the steps. Finds nothing more once `budget` values are visited.
fn search<'a>(steps: &[PathStep], root: &'a Value, budget: &Cell<usize>) -> Vec<&'a Value> {
    let found = steps.iter().try_fold(vec![root], |found, step| {
        let next: Vec<_> = found.into_iter().flat_map(|value| step.select(value, budget)).collect();
        (!next.is_empty()).then_some(next)
    });
    found.unwrap_or_default()
}

impl PathStep {
    fn select<'a>(&self, value: &'a Value, budget: &Cell<usize>) -> Vec<&'a Value> {
        if budget.get() == 0 {
            return Vec::new();
        }
        let mut selected = match self {
            Self::Key(name) => value.get(name).into_iter().collect(),
            Self::Index(index) => item_at(value, *index).into_iter().collect(),
            Self::Slice(from, to) => slice(value, *from, *to),
            Self::All | Self::Filter(_) => children(value),
            Self::Descend => descendants(value),
            Self::Union(steps) => steps.iter().flat_map(|step| step.select(value, budget)).collect(),
        };
        budget.set(budget.get().saturating_sub(selected.len().max(1)));
        if let Self::Filter(filter) = self {
            selected.retain(|item| filter.matches(item, budget));
        }
        selected
    }
}

fn children(value: &Value) -> Vec<&Value> {
    match value {
        Value::Array(items) => items.iter().collect(),
        Value::Object(entries) => entries.values().collect(),
        _ => Vec::new(),
    }
}

fn descendants(value: &Value) -> Vec<&Value> {
    let mut all = vec![value];
    for child in children(value) {
        all.extend(descendants(child));
    }
    all
}

fn item_at(value: &Value, index: i64) -> Option<&Value> {
    let items = value.as_array()?;
    items.get(resolve_index(index, items.len())?)
}

/// Converts a negative index to one from the start. Returns `None` if it is before the first item.
fn resolve_index(index: i64, length: usize) -> Option<usize> {
    match usize::try_from(index) {
        Ok(index) => Some(index),
        Err(_) => length.checked_sub(usize::try_from(index.unsigned_abs()).ok()?),
    }
}

fn slice(value: &Value, from: Option<i64>, to: Option<i64>) -> Vec<&Value> {
    let Some(items) = value.as_array() else { return Vec::new() };
    let bound = |index: Option<i64>, default: usize| {
        index.map_or(default, |it| resolve_index(it, items.len()).unwrap_or_default())
    };
    let to = bound(to, items.len()).min(items.len());
    items.get(bound(from, 0)..to).into_iter().flatten().collect()
}

impl FilterExpression {
    fn matches(&self, item: &Value, budget: &Cell<usize>) -> bool {
        let found = search(&self.path.0, item, budget);
        let Some((comparison, expected)) = &self.test else { return !found.is_empty() };
        found.into_iter().any(|value| comparison.matches(value, expected))
    }
}

impl Comparison {
    fn matches(self, value: &Value, expected: &Value) -> bool {
        let order = match (value.as_f64(), expected.as_f64()) {
            (Some(a), Some(b)) => a.partial_cmp(&b),
            _ => Some(scalar(value).cmp(&scalar(expected))),
        };
        match self {
            Self::Equal => order.is_some_and(std::cmp::Ordering::is_eq),
            Self::NotEqual => order.is_none_or(std::cmp::Ordering::is_ne),
            Self::Less => order.is_some_and(std::cmp::Ordering::is_lt),
            Self::LessOrEqual => order.is_some_and(std::cmp::Ordering::is_le),
            Self::Greater => order.is_some_and(std::cmp::Ordering::is_gt),
            Self::GreaterOrEqual => order.is_some_and(std::cmp::Ordering::is_ge),
        }
    }
}

#[cfg(test)]
mod tests;
