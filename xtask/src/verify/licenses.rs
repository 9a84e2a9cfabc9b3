//! Checks that every dependency declares a license that `deny.toml` accepts. Works offline.

use std::sync::LazyLock;

use anyhow::Result;
use cargo_metadata::Metadata;
use spdx::{Expression, LicenseReq, ParseMode};

use super::fail_if_any;

/// SPDX identifiers.
static ACCEPTED: LazyLock<Vec<String>> = LazyLock::new(|| {
    let settings: toml::Table = include_str!("../../../deny.toml").parse().expect("deny.toml is TOML");
    settings["licenses"]["allow"].clone().try_into().expect("licenses.allow is a list of names")
});

/// Checks every package of the build graph.
///
/// # Errors
/// Names each package whose license is missing, unreadable or not accepted.
pub(crate) fn check(metadata: &Metadata) -> Result<()> {
    let mut violations = Vec::new();
    for package in &metadata.packages {
        let result = match &package.license {
            None if package.license_file.is_some() => Ok(()),
            None => Err("declares no license".to_owned()),
            Some(text) => check_expression(text),
        };
        if let Err(reason) = result {
            violations.push(format!("{} {}: {reason}", package.name, package.version));
        }
    }
    fail_if_any(violations)
}

fn check_expression(text: &str) -> Result<(), String> {
    let expression =
        Expression::parse_mode(text, ParseMode::LAX).map_err(|error| error.reason.to_string())?;
    if expression.evaluate(is_accepted) { Ok(()) } else { Err(format!("{text} is not accepted")) }
}

fn is_accepted(requirement: &LicenseReq) -> bool {
    let id = requirement.license.id();
    id.is_some_and(|id| ACCEPTED.iter().any(|name| name == id.name))
}

#[cfg(test)]
mod tests {
    use super::check_expression;

    #[test]
    fn one_accepted_alternative_is_sufficient() {
        assert_eq!(check_expression("MIT OR GPL-3.0-only"), Ok(()));
        assert_eq!(check_expression("Apache-2.0/MIT"), Ok(()));
    }

    #[test]
    fn required_copyleft_is_rejected() {
        assert_eq!(check_expression("GPL-3.0-only"), Err("GPL-3.0-only is not accepted".into()));
        assert_eq!(
            check_expression("MIT AND AGPL-3.0-only"),
            Err("MIT AND AGPL-3.0-only is not accepted".into())
        );
    }
}
