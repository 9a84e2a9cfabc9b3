//! Label selectors, in the string form of requests and the object form of specs.

use std::collections::BTreeMap;
use std::fmt;

use xebec_json::Value;

use crate::name;
use crate::object::Object;

/// The only white space in Kubernetes' grammar of selectors.
const SPACES: [char; 4] = [' ', '\t', '\r', '\n'];

/// A label selector: all requirements must match. An empty selector matches everything. Each kind
/// defines the meaning of a missing selector.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct LabelSelector {
    requirements: Vec<LabelRequirement>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct LabelRequirement {
    key: String,
    operator: LabelOperator,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum LabelOperator {
    In(Vec<String>),
    NotIn(Vec<String>),
    Exists,
    DoesNotExist,
    GreaterThan(i64),
    LessThan(i64),
}

/// The error for an invalid selector.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("label selector {text:?}: {why}")]
pub struct SelectorError {
    text: String,
    why: String,
}

impl LabelSelector {
    /// Parses `a=b,c!=d,e in (f,g),h notin (i),j,!k,l>1,m<2`.
    ///
    /// # Errors
    /// [`SelectorError`] with the reason.
    pub fn parse(text: &str) -> Result<Self, SelectorError> {
        if text.trim_matches(SPACES).is_empty() {
            return Ok(Self::default());
        }
        let requirements = split_outside_parentheses(text)
            .into_iter()
            .map(|clause| parse_clause(clause.trim_matches(SPACES)))
            .collect::<Result<_, _>>()
            .map_err(|why| SelectorError { text: text.to_owned(), why })?;
        Ok(Self { requirements })
    }

    /// Converts `{matchLabels, matchExpressions}`, as in a Deployment's spec.
    #[must_use]
    pub fn from_object(selector: &Value) -> Self {
        let mut requirements = Vec::new();
        for (key, value) in selector.get("matchLabels").and_then(Value::as_object).into_iter().flatten() {
            let value = value.as_str().unwrap_or_default().to_owned();
            requirements
                .push(LabelRequirement { key: key.to_string(), operator: LabelOperator::In(vec![value]) });
        }
        for expression in selector.get("matchExpressions").and_then(Value::as_array).into_iter().flatten() {
            requirements.push(from_expression(expression));
        }
        Self { requirements }
    }

    /// Converts plain key-value pairs, as in a Service's spec.
    pub fn from_pairs<'a>(pairs: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let requirements = pairs
            .into_iter()
            .map(|(key, value)| LabelRequirement {
                key: key.into(),
                operator: LabelOperator::In(vec![value.into()]),
            })
            .collect();
        Self { requirements }
    }

    /// Whether an object's labels match all requirements.
    #[must_use]
    pub fn matches(&self, object: &Object) -> bool {
        self.matches_labels(object.labels())
    }

    /// Whether labels match all requirements.
    pub fn matches_labels<'a>(&self, labels: impl Iterator<Item = (&'a str, &'a str)>) -> bool {
        let labels: BTreeMap<&str, &str> = labels.collect();
        self.matches_lookup(|key| labels.get(key).copied())
    }

    /// Whether the labels that a function finds by their keys match all requirements.
    pub fn matches_lookup<'a>(&self, find: impl Fn(&str) -> Option<&'a str>) -> bool {
        self.requirements.iter().all(|requirement| {
            let found = find(&requirement.key);
            let number = || found.and_then(|found| found.parse::<i64>().ok());
            match &requirement.operator {
                LabelOperator::In(values) => {
                    found.is_some_and(|found| values.iter().any(|value| value == found))
                }
                LabelOperator::NotIn(values) => {
                    found.is_none_or(|found| values.iter().all(|value| value != found))
                }
                LabelOperator::Exists => found.is_some(),
                LabelOperator::DoesNotExist => found.is_none(),
                LabelOperator::GreaterThan(bound) => number().is_some_and(|number| number > *bound),
                LabelOperator::LessThan(bound) => number().is_some_and(|number| number < *bound),
            }
        })
    }

    /// The labels for which the selector allows exactly one value.
    pub fn exact(&self) -> impl Iterator<Item = (&str, &str)> {
        self.requirements.iter().filter_map(|LabelRequirement { key, operator }| match operator {
            LabelOperator::In(values) if values.len() == 1 => Some((key.as_str(), values[0].as_str())),
            _ => None,
        })
    }

    /// The number of requirements.
    #[must_use]
    pub fn len(&self) -> usize {
        self.requirements.len()
    }

    /// Whether there are no requirements.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requirements.is_empty()
    }
}

impl fmt::Display for LabelSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, LabelRequirement { key, operator }) in self.requirements.iter().enumerate() {
            if index > 0 {
                f.write_str(",")?;
            }
            match operator {
                LabelOperator::In(values) if values.len() == 1 => write!(f, "{key}={}", values[0])?,
                LabelOperator::In(values) => write!(f, "{key} in ({})", values.join(","))?,
                LabelOperator::NotIn(values) if values.len() == 1 => write!(f, "{key}!={}", values[0])?,
                LabelOperator::NotIn(values) => write!(f, "{key} notin ({})", values.join(","))?,
                LabelOperator::Exists => f.write_str(key)?,
                LabelOperator::DoesNotExist => write!(f, "!{key}")?,
                LabelOperator::GreaterThan(bound) => write!(f, "{key}>{bound}")?,
                LabelOperator::LessThan(bound) => write!(f, "{key}<{bound}")?,
            }
        }
        Ok(())
    }
}

fn from_expression(expression: &Value) -> LabelRequirement {
    let text = |key: &str| expression.get(key).and_then(Value::as_str).unwrap_or_default();
    let values = expression.get("values").and_then(Value::as_array);
    let values = values.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect();
    let operator = match text("operator") {
        "In" => LabelOperator::In(values),
        "NotIn" => LabelOperator::NotIn(values),
        "Exists" => LabelOperator::Exists,
        "DoesNotExist" => LabelOperator::DoesNotExist,
        // Validation rejects other operators. An unknown one matches nothing.
        _ => LabelOperator::In(Vec::new()),
    };
    LabelRequirement { key: text("key").to_owned(), operator }
}

fn split_outside_parentheses(text: &str) -> Vec<&str> {
    let mut depth = 0_i32;
    text.split(|c| {
        depth += i32::from(c == '(') - i32::from(c == ')');
        c == ',' && depth == 0
    })
    .collect()
}

fn parse_clause(clause: &str) -> Result<LabelRequirement, String> {
    // It usually comes from an empty shell variable. Skipping it would select more than was meant.
    if clause.is_empty() {
        return Err("a comma needs a requirement on both sides".to_owned());
    }
    let (key, operator) = if let Some(key) = clause.strip_prefix('!') {
        (key, LabelOperator::DoesNotExist)
    } else if let Some((key, value)) = clause.split_once("!=") {
        (key, LabelOperator::NotIn(vec![parse_value(value)?]))
    } else if let Some((key, value)) = clause.split_once("==").or_else(|| clause.split_once('=')) {
        (key, LabelOperator::In(vec![parse_value(value)?]))
    } else if let Some((key, bound)) = clause.split_once('>') {
        (key, LabelOperator::GreaterThan(parse_bound(bound)?))
    } else if let Some((key, bound)) = clause.split_once('<') {
        (key, LabelOperator::LessThan(parse_bound(bound)?))
    } else if let Some((key, values)) = split_at_word(clause, "notin") {
        (key, LabelOperator::NotIn(parse_values(values)?))
    } else if let Some((key, values)) = split_at_word(clause, "in") {
        (key, LabelOperator::In(parse_values(values)?))
    } else {
        (clause, LabelOperator::Exists)
    };
    let key = key.trim_matches(SPACES);
    if key.is_empty() || key.contains(|c: char| c.is_whitespace() || "()=!,".contains(c)) {
        return Err(format!("{clause:?} has no label key; write key=value, key in (a,b), key or !key"));
    }
    name::qualified(key).map_err(|why| format!("key {key:?}: {why}"))?;
    Ok(LabelRequirement { key: key.to_owned(), operator })
}

/// The key and what follows the operator, if the clause's second word is this one.
fn split_at_word<'a>(clause: &'a str, operator: &str) -> Option<(&'a str, &'a str)> {
    let (key, rest) = clause.split_once(SPACES)?;
    Some((key, rest.trim_start_matches(SPACES).strip_prefix(operator)?))
}

fn parse_bound(bound: &str) -> Result<i64, String> {
    parse_value(bound)?.parse().map_err(|_| format!("value {bound:?}: must be an integer after > and <"))
}

fn parse_value(value: &str) -> Result<String, String> {
    let value = value.trim_matches(SPACES);
    name::label_value(value).map_err(|why| format!("value {value:?}: {why}"))?;
    Ok(value.to_owned())
}

fn parse_values(values: &str) -> Result<Vec<String>, String> {
    let inner = values.trim_matches(SPACES).strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let inner = inner.ok_or_else(|| format!("{values:?}: put the values in parentheses"))?;
    inner.split(',').map(parse_value).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use xebec_json::json;

    use super::*;

    fn matches(selector: &str, labels: &[(&str, &str)]) -> bool {
        LabelSelector::parse(selector).expect("a selector").matches_labels(labels.iter().copied())
    }

    #[test]
    fn all_selector_forms_match() {
        let labels = [("app", "web"), ("tier", "front")];
        for (selector, expected) in [
            ("", true),
            ("app=web", true),
            ("app==web,tier!=back", true),
            ("app in (api, web),!canary", true),
            ("app notin (api)", true),
            ("tier", true),
            ("canary", false),
            ("app=api", false),
            ("app in (api)", false),
            ("missing!=x", true),
        ] {
            assert_eq!(matches(selector, &labels), expected, "{selector}");
        }
    }

    #[test]
    fn invalid_input_is_rejected() {
        for text in ["=a", "a in b", "a in (b", "a b", "a=b=c", "a/b/c=d", "-a", "a=b c", "a in (b/c)"] {
            assert!(LabelSelector::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn object_form_equals_string_form() {
        let object = json!({"matchLabels": {"app": "web"}, "matchExpressions": [
            {"key": "tier", "operator": "In", "values": ["a", "b"]}, {"key": "old", "operator": "DoesNotExist"},
        ]});
        assert_eq!(LabelSelector::from_object(&object).to_string(), "app=web,tier in (a,b),!old");
    }

    proptest! {
        #[test]
        fn printed_selectors_round_trip(key in "[a-z]{1,5}", values in prop::collection::vec("[a-z]{1,5}", 1..4), not in any::<bool>()) {
            let text = format!("{key} {} ({})", if not { "notin" } else { "in" }, values.join(","));
            let selector = LabelSelector::parse(&text).expect("a selector");
            prop_assert_eq!(LabelSelector::parse(&selector.to_string()), Ok(selector));
        }

        #[test]
        fn parsing_never_panics(text in ".{0,40}") {
            let _ = LabelSelector::parse(&text);
        }
    }

    #[test]
    fn numbers_compare_and_lists_need_no_space() {
        for (selector, expected) in [
            ("n>9", true),
            ("n > 10", false),
            ("n<11", true),
            ("w<1", false),
            ("x<1", false),
            ("n in(10)", true),
            ("n\tnotin(10)", false),
        ] {
            assert_eq!(matches(selector, &[("n", "10"), ("w", "word")]), expected, "{selector}");
        }
        for selector in ["n>x", "n>", "n>=1", ">1", "n into(1)"] {
            LabelSelector::parse(selector).expect_err(selector);
        }
    }
}
