//! The conditions of `wait --for`.

use xebec_apimachinery::json_path::{JsonPath, scalar};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::condition::{OBSERVED_GENERATION, STATUS, TYPE};
use xebec_model::object::status;

/// What to wait for.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum WaitCondition {
    /// The object exists.
    Create,
    /// The object is deleted.
    Delete,
    /// The status has a condition of this type with this value.
    Condition { kind: String, value: String },
    /// The path has this value, or any value.
    Field { path: JsonPath, value: Option<String> },
}

impl WaitCondition {
    /// Parses a `--for` argument.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if let Some(rest) = text.strip_prefix("condition=") {
            let (kind, value) = rest.split_once('=').unwrap_or((rest, "True"));
            return Ok(Self::Condition { kind: kind.to_owned(), value: value.to_owned() });
        }
        if let Some(rest) = text.strip_prefix("jsonpath=") {
            // A filter in the path may contain an equals sign, so the value starts after the closing brace.
            let end =
                rest.rfind('}').map_or_else(|| rest.find('='), |at| rest[at..].find('=').map(|it| at + it));
            let (path, value) = match end {
                Some(at) => (&rest[..at], Some(rest[at + 1..].trim_matches(['"', '\'']).to_owned())),
                None => (rest, None),
            };
            let path = JsonPath::parse(path.trim_matches(['"', '\'']))?;
            return Ok(Self::Field { path, value });
        }
        match text {
            "delete" => Ok(Self::Delete),
            "create" => Ok(Self::Create),
            _ => {
                Err("expected condition=NAME[=VALUE], jsonpath='{PATH}'[=VALUE], create or delete".to_owned())
            }
        }
    }

    /// Returns whether the wait may start before the object exists.
    pub(super) fn allows_missing_object(&self) -> bool {
        *self == Self::Create
    }

    /// Returns whether the object meets the condition.
    pub(super) fn is_met(&self, object: Option<&Object>) -> bool {
        let Some(object) = object else { return *self == Self::Delete };
        match self {
            Self::Create => true,
            Self::Delete => false,
            Self::Condition { kind, value } => has_condition(object, kind, value),
            Self::Field { path, value } => {
                let object = object.clone().into_value();
                let found = path.find(&object);
                match value {
                    Some(value) => found.iter().any(|it| scalar(it) == *value),
                    None => !found.is_empty(),
                }
            }
        }
    }
}

/// Checks a status condition. Conditions of an older generation are ignored.
fn has_condition(object: &Object, kind: &str, value: &str) -> bool {
    let mut conditions = status::CONDITIONS.get(object);
    let found = conditions.find(|it| TYPE.find(it).is_some_and(|known| known.eq_ignore_ascii_case(kind)));
    let Some(found) = found else { return false };
    let observed = OBSERVED_GENERATION.find(found).or(status::OBSERVED_GENERATION.find(object));
    let stale = observed.is_some_and(|observed| observed < object.generation());
    !stale && STATUS.json(found).and_then(Value::as_str).is_some_and(|it| it.eq_ignore_ascii_case(value))
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn parses_and_checks_conditions() {
        let value = json!({"metadata": {"name": "web", "generation": 2}, "status": {"phase": "Running",
            "observedGeneration": 2, "conditions": [{"type": "Ready", "status": "True"}, {"type": "Old", "status": "True",
            "observedGeneration": 1}]}});
        let object = Object::from_json(value.to_string().as_bytes()).expect("valid object");
        let reached = |text: &str| WaitCondition::parse(text).expect("valid condition").is_met(Some(&object));
        let yes = [
            "condition=Ready",
            "condition=ready=true",
            "jsonpath={.status.phase}=Running",
            "jsonpath='{.status.phase}'=Running",
            "jsonpath={.status.conditions[?(@.type==\"Ready\")].status}=True",
            "jsonpath=.status.phase",
            "create",
        ];
        let no = [
            "condition=Ready=False",
            "condition=Old",
            "condition=Available",
            "jsonpath={.status.phase}=Pending",
            "jsonpath={.status.none}",
            "delete",
        ];
        assert_eq!((yes.map(reached), no.map(reached)), ([true; 7], [false; 6]));
        assert!(WaitCondition::Delete.is_met(None) && !WaitCondition::Create.is_met(None));
        assert!(
            WaitCondition::parse("ready").expect_err("invalid condition").starts_with("expected condition=")
        );
    }
}
