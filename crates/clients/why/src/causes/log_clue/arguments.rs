//! Explains an option that a program does not know, because a shell would have split it from its value.

use xebec_model::container;

use super::{LogClue, LogLine};

const REFUSALS: &[&str] =
    &["unknown", "unrecognized", "unrecognised", "invalid", "illegal", "not defined", "no such"];

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    if !line.has_any(REFUSALS) {
        return None;
    }
    let mut items = container::COMMAND.get(line.container).chain(container::ARGS.get(line.container));
    let option = items.find_map(|item| {
        let (option, _) = item.split_once(' ')?;
        let is_refused = line.text.contains(item.trim_start_matches('-'));
        (option.starts_with('-') && !option.contains('=') && is_refused).then_some(option)
    })?;
    Some(LogClue {
        cause: format!("gets {option} and its value as one argument, because no shell splits them"),
        fix: format!("Make {option} and the value two items of the list."),
    })
}
