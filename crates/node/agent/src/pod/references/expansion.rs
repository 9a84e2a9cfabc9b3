//! A container's variables, and the expansion of `$(NAME)` in them, in its command and in `subPathExpr`. Pure.
//!
//! Each reference can double a value, so all text is paid for from one budget before it is copied. A value that
//! a later one replaces stays paid for, so the budget bounds the time too.

use std::collections::HashMap;

/// The budget of a container. By default, Linux starts no program with more than 2 MiB.
const MAX_CONTAINER_BYTES: usize = 4 << 20;
/// The sum of the budgets of a pod's containers.
const MAX_POD_BYTES: usize = 64 << 20;
/// The cost of a variable or a word beside its text, which bounds their number.
const ENTRY_BYTES: usize = 64;

/// A container's budget is used up.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{field}: the container's variables, command and arguments exceed {} KiB when expanded: shorten them, or \
     pass large values in a volume",
    .max_bytes >> 10
)]
pub(crate) struct ExpansionTooLarge {
    field: String,
    max_bytes: usize,
}

/// The variables of one run, in the order of their first definition.
pub(crate) struct ContainerEnvironment {
    variables: Vec<(String, String)>,
    positions: HashMap<String, usize>,
    used_bytes: usize,
    max_bytes: usize,
}

impl ContainerEnvironment {
    /// An empty environment for a container in a pod of this many.
    pub(crate) fn new(container_count: usize) -> Self {
        let max_bytes = MAX_CONTAINER_BYTES.min(MAX_POD_BYTES / container_count.max(1));
        Self { variables: Vec::new(), positions: HashMap::new(), used_bytes: 0, max_bytes }
    }

    /// Defines a variable with a literal value, or replaces its value.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<(), ExpansionTooLarge> {
        self.pay(name.len() + value.len()).ok_or_else(|| self.variable_too_large(name))?;
        match self.positions.get(name) {
            Some(position) => self.variables[*position].1 = value.to_owned(),
            None => {
                self.positions.insert(name.to_owned(), self.variables.len());
                self.variables.push((name.to_owned(), value.to_owned()));
            }
        }
        Ok(())
    }

    /// Like [`ContainerEnvironment::set`], for a value that may refer to earlier variables.
    pub(super) fn set_expanded(&mut self, name: &str, text: &str) -> Result<(), ExpansionTooLarge> {
        let value = self.substitute(text).ok_or_else(|| self.variable_too_large(name))?;
        self.set(name, &value)
    }

    /// Expands the text of another field of the container.
    pub(crate) fn expand(&mut self, field: &str, text: &str) -> Result<String, ExpansionTooLarge> {
        let expanded = self.substitute(text).filter(|expanded| self.pay(expanded.len()).is_some());
        expanded.ok_or_else(|| ExpansionTooLarge { field: field.to_owned(), max_bytes: self.max_bytes })
    }

    /// Expands each word of `command` or `args`.
    pub(crate) fn expand_words<'a>(
        &mut self,
        field: &str,
        words: impl Iterator<Item = &'a str>,
    ) -> Result<Vec<String>, ExpansionTooLarge> {
        words.map(|word| self.expand(field, word)).collect()
    }

    pub(crate) fn into_variables(self) -> Vec<(String, String)> {
        self.variables
    }

    /// The first variable that `text` refers to, and that is unknown or empty.
    pub(crate) fn find_missing<'a>(&self, text: &'a str) -> Option<&'a str> {
        let mut names = split_references(text).filter_map(|part| part.variable);
        names.find(|name| self.get(name).is_none_or(str::is_empty))
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.positions.get(name).map(|position| self.variables[*position].1.as_str())
    }

    /// Replaces `$(NAME)`. Unknown names stay as they are. `None` if the result exceeds the rest of the budget.
    fn substitute(&self, text: &str) -> Option<String> {
        let mut expanded = String::new();
        let room = self.max_bytes - self.used_bytes;
        for part in split_references(text) {
            let value = part.variable.and_then(|name| self.get(name)).unwrap_or(part.text);
            (expanded.len() + value.len() <= room).then(|| expanded.push_str(value))?;
        }
        Some(expanded)
    }

    fn pay(&mut self, text_bytes: usize) -> Option<()> {
        let used_bytes = self.used_bytes + text_bytes + ENTRY_BYTES;
        (used_bytes <= self.max_bytes).then(|| self.used_bytes = used_bytes)
    }

    fn variable_too_large(&self, name: &str) -> ExpansionTooLarge {
        ExpansionTooLarge { field: format!("variable {name:?}"), max_bytes: self.max_bytes }
    }
}

/// Literal text, or a reference `$(NAME)`.
struct TextPart<'a> {
    text: &'a str,
    variable: Option<&'a str>,
}

/// Splits a text at its references. `$$` becomes `$`.
fn split_references(text: &str) -> impl Iterator<Item = TextPart<'_>> {
    // No reference can begin after the last `)`. Without this bound, each `$(` there would search to the end.
    let unclosed_bytes = text.rsplit(')').next().map_or(0, str::len);
    let mut rest = text;
    std::iter::from_fn(move || {
        let Some(after) = rest.strip_prefix('$') else {
            let text;
            (text, rest) = rest.split_at(rest.find('$').unwrap_or(rest.len()));
            return (!text.is_empty()).then_some(TextPart { text, variable: None });
        };
        let inner = after.strip_prefix('(').filter(|inner| inner.len() > unclosed_bytes);
        let Some((name, tail)) = inner.and_then(|inner| inner.split_once(')')) else {
            rest = after.strip_prefix('$').unwrap_or(after);
            return Some(TextPart { text: "$", variable: None });
        };
        let text = &rest[..rest.len() - tail.len()];
        rest = tail;
        Some(TextPart { text, variable: Some(name) })
    })
}

#[cfg(test)]
mod tests {
    use xebec_tests::allocations::AllocationMeter;

    use super::*;

    fn with_variable(value: &str) -> ContainerEnvironment {
        let mut env = ContainerEnvironment::new(1);
        env.set("A", value).expect("it fits");
        env
    }

    #[test]
    fn variable_references_are_expanded() {
        let mut env = with_variable("1");
        for (text, expected) in [
            ("x$(A)y", "x1y"),
            ("$(B)", "$(B)"),
            ("$$(A)", "$(A)"),
            ("$A $", "$A $"),
            ("$(A", "$(A"),
            ("$()$(A)$($$", "$()1$($"),
        ] {
            assert_eq!(env.expand("args", text).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn later_value_replaces_an_earlier_one_in_its_place() {
        let mut env = with_variable("1");
        env.set("B", "2").and_then(|()| env.set_expanded("A", "$(A)$(B)")).expect("they fit");
        assert_eq!(env.into_variables(), [("A".into(), "12".into()), ("B".into(), "2".into())]);
    }

    #[test]
    fn large_result_is_refused_before_it_is_built() {
        let mut env = with_variable(&"x".repeat(1 << 20));
        let text = "$(A)".repeat(1000);
        let meter = AllocationMeter::start();
        assert_eq!(env.expand("args", &text).expect_err("1 GB").field, "args");
        assert!(meter.peak_bytes() < 2 * MAX_CONTAINER_BYTES, "{}", meter.peak_bytes());
    }

    #[test]
    fn replaced_and_empty_values_are_paid_for() {
        let mut env = ContainerEnvironment::new(1);
        let value = "x".repeat(1_000_000);
        assert_eq!((0..100).take_while(|_| env.set("A", &value).is_ok()).count(), 4);
        let mut env = ContainerEnvironment::new(256);
        assert_eq!((0..100_000).take_while(|_| env.expand("args", "").is_ok()).count(), 4096);
    }

    /// A search to the end from each `$(` takes many minutes here.
    #[test]
    fn long_text_of_unclosed_references_stays() {
        let text = "$(".repeat(2_000_000);
        assert!(with_variable("1").expand("args", &text) == Ok(text));
    }

    #[test]
    fn path_needs_a_value_for_each_reference() {
        let mut env = with_variable("1");
        env.set("EMPTY", "").expect("it fits");
        for (text, missing) in [
            ("$(A)/$$(B)/$(", None),
            ("$(A)/$(B)", Some("B")),
            ("logs/$(EMPTY)", Some("EMPTY")),
            ("$()", Some("")),
        ] {
            assert_eq!(env.find_missing(text), missing, "{text}");
        }
    }
}
