//! Field selectors, such as `metadata.name=web,status.phase!=Running`.

use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_model::field::Field;

use crate::resource::Resource;

/// A field selector: all requirements must match. An empty selector matches everything.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub struct FieldSelector {
    requirements: Vec<FieldRequirement>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct FieldRequirement {
    field: String,
    equal: bool,
    value: String,
}

impl FieldSelector {
    /// Parses `field=value`, `field==value` and `field!=value`, separated by commas. In values, `\,`,
    /// `\=` and `\\` are escapes.
    ///
    /// # Errors
    /// `BadRequest`.
    pub fn parse(text: &str) -> Result<Self, ApiError> {
        let clauses = split_unescaped(text);
        let clauses = clauses.iter().filter(|clause| !clause.is_empty());
        let requirements: Vec<_> = clauses
            .map(|clause| parse_clause(clause).ok_or_else(|| malformed(text)))
            .collect::<Result<_, _>>()?;
        // client-go joins empty selectors with others, so a stray comma passes. Commas alone would select everything.
        if requirements.is_empty() && !text.is_empty() {
            return Err(malformed(text));
        }
        Ok(Self { requirements })
    }

    /// The number of requirements.
    #[must_use]
    pub fn len(&self) -> usize {
        self.requirements.len()
    }

    /// Checks that a kind supports all fields of the selector.
    ///
    /// # Errors
    /// `BadRequest` with the first unsupported field.
    pub fn check(&self, row: &Resource) -> Result<(), ApiError> {
        let empty = Object::default();
        self.requirements
            .iter()
            .try_for_each(|requirement| field_value(row, &empty, &requirement.field).map(drop))
    }

    /// Whether an object matches all requirements.
    ///
    /// # Errors
    /// `BadRequest` if the kind does not support one of the fields.
    pub fn matches(&self, row: &Resource, object: &Object) -> Result<bool, ApiError> {
        for requirement in &self.requirements {
            let found = field_value(row, object, &requirement.field)?;
            if (found == requirement.value) != requirement.equal {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether an object matches, by the values that `known` has. `None` if that depends on other fields.
    pub fn matches_known<'a>(&self, known: impl Fn(&str) -> Option<&'a str>) -> Option<bool> {
        let mut matches = Some(true);
        for requirement in &self.requirements {
            match known(&requirement.field) {
                Some(found) if (found == requirement.value) != requirement.equal => return Some(false),
                Some(_) => {}
                None => matches = None,
            }
        }
        matches
    }

    /// Whether there are no requirements.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.requirements.is_empty()
    }

    /// The value that the selector requires of a field. Callers use it to look up an index instead of
    /// scanning all objects.
    #[must_use]
    pub fn required(&self, field: &str) -> Option<&str> {
        let found =
            self.requirements.iter().find(|requirement| requirement.equal && requirement.field == field)?;
        Some(&found.value)
    }
}

fn malformed(text: &str) -> ApiError {
    let message = format!("field selector {text:?}: write field=value or field!=value, joined by commas");
    bad_request(message)
}

fn field_value(row: &Resource, object: &Object, field: &str) -> Result<String, ApiError> {
    let value = match field {
        "metadata.name" => Some(object.name().to_owned()),
        "metadata.namespace" if has_namespace_field(row) => Some(object.namespace().to_owned()),
        _ => row.strategy.selectable_field(object, field),
    };
    value.ok_or_else(|| {
        let message =
            format!("field label not supported: {field}: {} cannot be selected by it", row.plural());
        bad_request(message)
    })
}

/// As in Kubernetes, it is empty for most kinds without a namespace, and unknown to those with fields of their own.
fn has_namespace_field(row: &Resource) -> bool {
    let with_own_fields =
        ["CertificateSigningRequest", "ClusterTrustBundle", "Namespace", "Node", "ResourceSlice"];
    row.namespaced || row.built_in_kind().is_some_and(|kind| !with_own_fields.contains(&kind))
}

/// The text of the field with this name, such as `spec.nodeName`, if it is one of the `selectable` ones.
pub(crate) fn selected_text<T>(
    object: &Object,
    name: &str,
    selectable: &[Field<Object, T>],
) -> Option<String> {
    let field = selectable.iter().find(|field| name.split('.').eq(field.path().iter().copied()))?;
    Some(field.text(object).to_owned())
}

fn split_unescaped(text: &str) -> Vec<String> {
    let mut clauses = vec![String::new()];
    let mut escaped = false;
    for c in text.chars() {
        if c == ',' && !escaped {
            clauses.push(String::new());
            continue;
        }
        escaped = c == '\\' && !escaped;
        if let Some(last) = clauses.last_mut() {
            last.push(c);
        }
    }
    clauses
}

fn parse_clause(clause: &str) -> Option<FieldRequirement> {
    let index = clause.find(['=', '!'])?;
    let (field, rest) = clause.split_at(index);
    let (equal, value) = if let Some(value) = rest.strip_prefix("!=") {
        (false, value)
    } else {
        (true, rest.strip_prefix("==").or_else(|| rest.strip_prefix('='))?)
    };
    let field = field.trim();
    let requirement = FieldRequirement { field: field.to_owned(), equal, value: unescape(value.trim())? };
    (!field.is_empty()).then_some(requirement)
}

fn unescape(value: &str) -> Option<String> {
    let mut out = String::new();
    let mut chars = value.chars();
    while let Some(c) = chars.next() {
        match c {
            '\\' => match chars.next()? {
                escaped @ ('\\' | ',' | '=') => out.push(escaped),
                _ => return None,
            },
            '=' => return None,
            c => out.push(c),
        }
    }
    Some(out)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use xebec_json::json;

    use super::*;
    use crate::resource_table;

    #[test]
    fn field_selectors_match_pods() {
        let row = resource_table::find("", "pods").expect("a row");
        let mut pod = Object::default();
        pod.set(&["metadata"], json!({"name": "web", "namespace": "a"}));
        pod.set(&["spec"], json!({"nodeName": "n1", "restartPolicy": "Always"}));
        pod.set(&["status"], json!({"phase": "Running"}));
        for (text, expected) in [
            ("", true),
            ("spec.nodeName=n1", true),
            ("spec.nodeName==n2", false),
            ("spec.nodeName!=n2,status.phase=Running", true),
            ("metadata.name=web,metadata.namespace=b", false),
            ("status.podIP=", true),
        ] {
            let selector = FieldSelector::parse(text).expect(text);
            assert_eq!(selector.check(row), Ok(()), "{text}");
            assert_eq!(selector.matches(row, &pod), Ok(expected), "{text}");
        }
    }

    #[test]
    fn unknown_fields_and_invalid_selectors_are_rejected() {
        let row = resource_table::find("", "pods").expect("a row");
        let selector = FieldSelector::parse("spec.hostname=a").expect("well formed");
        let error = selector.check(row).expect_err("no such field");
        assert_eq!(error.message, "field label not supported: spec.hostname: pods cannot be selected by it");
        let nodes = resource_table::find("", "nodes").expect("a row");
        assert!(FieldSelector::parse("metadata.namespace=a").expect("well formed").check(nodes).is_err());
        for text in ["a", "=b", "a=b=c", "a=\\x", "a!b"] {
            assert!(FieldSelector::parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn escaped_values_are_unescaped(value in "[a-z,=\\\\]{0,8}") {
            let escaped = value.replace('\\', "\\\\").replace(',', "\\,").replace('=', "\\=");
            let selector = FieldSelector::parse(&format!("a={escaped}")).expect("a selector");
            prop_assert_eq!(selector.required("a"), Some(value.as_str()));
        }

        #[test]
        fn parsing_never_panics(text in ".{0,40}") {
            let _ = FieldSelector::parse(&text);
        }
    }
}
