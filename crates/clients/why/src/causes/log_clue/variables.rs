//! Explains a variable that does not have the value that its author meant.

use xebec_model::{Container, container, env_var};

use super::{LogClue, LogLine};
use crate::causes::service_dependency::configured_values;

/// The line repeats a reference such as `$(HOST)` from the container's settings, so nothing has replaced it.
pub(super) fn find_unexpanded(line: &LogLine<'_>) -> Option<LogClue> {
    let is_defined = |name: &str| container::ENV.get(line.container).any(|it| env_var::NAME.get(it) == name);
    line.text.match_indices('$').find_map(|(start, _)| {
        let rest = line.text[start + 1..].trim_start_matches(['(', '{']);
        let name = rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next()?;
        if !name.starts_with(|letter: char| letter.is_ascii_uppercase()) {
            return None;
        }
        let values = configured_values(line.facts, line.pod.namespace(), line.container);
        let forms = [format!("$({name})"), format!("${{{name}}}"), format!("${name}")];
        let form = forms.iter().find(|form| line.text[start..].starts_with(*form))?;
        let (variable, _) = values.iter().find(|(_, value)| value.contains(form))?;
        let place =
            if variable.is_empty() { "its command".to_owned() } else { format!("its variable {variable}") };
        let opening = format!("gets {form} in {place} as it stands");
        let (cause, fix) = if *form != forms[0] {
            (format!("{opening}, because only a shell would replace that"), format!("Write $({name})."))
        } else if !is_defined(name) {
            (format!("{opening}, because its env has no {name}"), format!("Add {name} to its env."))
        } else {
            return find_forward_reference(line.container);
        };
        Some(LogClue { cause, fix })
    })
}

/// A variable refers to one that is listed after it, and so keeps the reference. The log need not show that.
pub(crate) fn find_forward_reference(container: &Container) -> Option<LogClue> {
    let variables = Vec::from_iter(container::ENV.get(container));
    variables.iter().enumerate().find_map(|(index, variable)| {
        let value = env_var::VALUE.get(variable);
        let mut references = value.split("$(").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
        let is_later =
            |name: &&str| variables.iter().position(|it| env_var::NAME.get(it) == *name) > Some(index);
        Some(explain_order(env_var::NAME.get(variable), references.find(is_later)?))
    })
}

fn explain_order(variable: &str, reference: &str) -> LogClue {
    LogClue {
        cause: format!(
            "gets $({reference}) in its variable {variable} as it stands, because a variable can only use those before it"
        ),
        fix: format!("List {reference} before {variable} in its env."),
    }
}
