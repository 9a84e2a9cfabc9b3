//! Checks the selectors of commands that change objects, so that empty shell variables do not select everything.
//! The masters' check is not enough: they take a blank selector.

use anyhow::{Result, ensure};
use xebec_apimachinery::selector::LabelSelector;
use xebec_kinds::field_selector::FieldSelector;

/// A label selector with at least one requirement.
pub(crate) fn parse_labels(text: &str) -> Result<String> {
    ensure!(!LabelSelector::parse(text)?.is_empty(), "the selector is blank: write one such as app=web");
    Ok(text.to_owned())
}

/// A field selector, or `""`.
pub(crate) fn parse_fields(text: &str) -> Result<String> {
    FieldSelector::parse(text)?;
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;
    use clap::error::ErrorKind;

    use crate::cli::Cli;

    #[test]
    fn selectors_from_empty_variables_are_refused() {
        let refusal = |command: &str, selector: &str| {
            Cli::try_parse_from(command.split(' ').chain([selector])).err().map(|error| error.kind())
        };
        for command in [
            "xctl delete secret -l",
            "xctl delete secret --field-selector",
            "xctl apply -f a.yaml --prune -l",
            "xctl rollout restart deployment -l",
            "xctl drain -l",
            "xctl drain n1 --pod-selector",
            "xctl cluster upgrade a.deb -l",
            "xctl image push a.tar -l",
        ] {
            assert_eq!(refusal(command, "a=b"), None, "{command}");
            if !command.ends_with("--field-selector") {
                assert_eq!(refusal(command, ""), Some(ErrorKind::ValueValidation), "{command}");
            }
            for selector in [",", " ", " , "] {
                assert_eq!(
                    refusal(command, selector),
                    Some(ErrorKind::ValueValidation),
                    "{command} {selector:?}"
                );
            }
        }
    }
}
