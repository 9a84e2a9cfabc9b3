//! ConversionReview: the request to a conversion webhook, and the checks of its answer.
//!
//! Of the metadata, a webhook can change only labels and annotations.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::{conversion_response as response, conversion_review as review, object, webhook_conversion};

use crate::metadata;

/// The versions of ConversionReview that the server sends.
const REVIEW_VERSIONS: [&str; 2] = ["v1", "v1beta1"];

/// One call of a conversion webhook.
pub struct ConversionReview<'a> {
    /// `spec.conversion.webhook` of the definition.
    pub webhook: &'a Value,
    /// Identifies the call.
    pub uid: String,
    /// The `apiVersion` to convert to.
    pub desired: &'a str,
    /// The objects, in any other versions.
    pub objects: Vec<&'a Object>,
}

impl ConversionReview<'_> {
    /// The body of the request.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let objects: Vec<_> = self.objects.iter().map(|object| object.as_map()).collect();
        let review = json!({"apiVersion": self.api_version(), "kind": "ConversionReview",
            "request": {"uid": self.uid, "desiredAPIVersion": self.desired, "objects": objects}});
        review.to_string().into_bytes()
    }

    /// The converted objects in an answer, in the order of the request.
    ///
    /// # Errors
    /// The webhook's own message, or what is wrong with the answer.
    pub fn read_answer(&self, body: &[u8]) -> Result<Vec<Object>, String> {
        let mut answer = serde_json::from_slice::<xebec_model::ConversionReview>(body)
            .map_err(|error| format!("the answer is not JSON: {error}"))?;
        self.check_envelope(&answer)?;
        let converted =
            review::response::CONVERTED_OBJECTS.json_mut(&mut answer).and_then(Value::as_array_mut);
        let converted = converted.map(std::mem::take).unwrap_or_default();
        if converted.len() != self.objects.len() {
            return Err(format!("returned {} objects, expected {}", converted.len(), self.objects.len()));
        }
        let checked =
            converted.into_iter().zip(&self.objects).enumerate().map(|(index, (converted, original))| {
                self.accept_object(converted, original)
                    .map_err(|detail| format!("returned invalid converted object at index {index}: {detail}"))
            });
        checked.collect()
    }

    fn api_version(&self) -> String {
        let mut offered = webhook_conversion::CONVERSION_REVIEW_VERSIONS.in_json().get(self.webhook);
        format!(
            "apiextensions.k8s.io/{}",
            offered.find(|version| REVIEW_VERSIONS.contains(version)).unwrap_or("v1")
        )
    }

    fn check_envelope(&self, answer: &xebec_model::ConversionReview) -> Result<(), String> {
        let response = review::RESPONSE.find(answer).ok_or("no response provided")?;
        let expected = self.api_version();
        let uid = response::UID.get(response);
        // Webhooks of v1beta1 need not repeat the type and the uid.
        if expected.ends_with("/v1") {
            if review::API_VERSION.get(answer) != expected || review::KIND.get(answer) != "ConversionReview" {
                return Err(format!("expected webhook response of {expected}, Kind=ConversionReview"));
            }
            if uid != self.uid {
                return Err(format!("expected response.uid={:?}, got {uid:?}", self.uid));
            }
        }
        match (response::result::STATUS.get(response), response::result::MESSAGE.get(response)) {
            ("Success", _) => Ok(()),
            (status, "") => Err(format!("response.result.status was '{status}', not 'Success'")),
            (_, message) => Err(message.to_owned()),
        }
    }

    fn accept_object(&self, converted: Value, original: &Object) -> Result<Object, String> {
        let Value::Object(map) = converted else { return Err("it is not a JSON object".to_owned()) };
        let mut converted = Object::from_map(map);
        for (field, expected, received) in [
            ("groupVersion", self.desired, converted.api_version()),
            ("kind", original.kind(), converted.kind()),
            ("name", original.name(), converted.name()),
            ("namespace", original.namespace(), converted.namespace()),
            ("uid", original.uid(), converted.uid()),
        ] {
            if expected != received {
                return Err(format!("invalid {field} (expected {expected}, received {received})"));
            }
        }
        restore_metadata(&mut converted, original)?;
        Ok(converted)
    }
}

fn restore_metadata(converted: &mut Object, original: &Object) -> Result<(), String> {
    let changes = [object::metadata::LABELS, object::metadata::ANNOTATIONS]
        .map(|field| (field, field.remove(converted)));
    object::METADATA.copy(original, converted);
    for (field, value) in changes {
        match value.unwrap_or_default() {
            Value::Null => drop(field.remove(converted)),
            Value::Object(map) if map.values().all(Value::is_string) => {
                field.set(converted, Value::Object(map))
            }
            _ => return Err(format!("{field} must be a map of strings")),
        }
    }
    let errors = metadata::validate_update(converted, original);
    errors.first().map_or(Ok(()), |error| Err(format!("{}: {}", error.field, error.message)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(value: Value) -> Object {
        Object::from_json(value.to_string().as_bytes()).expect("an object")
    }

    fn read(review_version: &str, pointer: &str, value: Value) -> Result<Vec<Object>, String> {
        let original = object(
            json!({"apiVersion": "a.io/v1", "kind": "Boat", "metadata": {"name": "a", "generation": 2}}),
        );
        let webhook = &json!({"conversionReviewVersions": ["v9", review_version]});
        let review =
            ConversionReview { webhook, uid: "u".into(), desired: "a.io/v2", objects: vec![&original] };
        let mut answer = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "ConversionReview",
            "response": {"uid": "u", "result": {"status": "Success"},
                "convertedObjects": [{"apiVersion": "a.io/v2", "kind": "Boat", "metadata": {"name": "a"}}]}});
        *answer.pointer_mut(pointer).expect(pointer) = value;
        review.read_answer(answer.to_string().as_bytes())
    }

    const METADATA: &str = "/response/convertedObjects/0/metadata";

    #[test]
    fn webhooks_change_only_labels_and_annotations() {
        let sent = json!({"name": "a", "labels": {"b": "c"}, "generation": 7, "finalizers": ["a.io/x"]});
        let converted = read("v1", METADATA, sent).expect("it is accepted");
        assert_eq!(
            converted[0].as_map()["metadata"],
            json!({"name": "a", "labels": {"b": "c"}, "generation": 2})
        );
    }

    #[test]
    fn wrong_answers_are_refused() {
        for (pointer, value, expected) in [
            ("", json!([]), "no response provided"),
            ("/kind", json!("Status"), "expected webhook response of apiextensions.k8s.io/v1,"),
            ("/response/uid", json!("x"), r#"expected response.uid="u", got "x""#),
            ("/response/result", json!({"status": "Failure", "message": "no port"}), "no port"),
            ("/response/result", json!(null), "was '', not 'Success'"),
            ("/response/convertedObjects", json!(null), "returned 0 objects, expected 1"),
            ("/response/convertedObjects/0", json!(1), "at index 0: it is not a JSON object"),
            ("/response/convertedObjects/0/apiVersion", json!("a.io/v1"), "invalid groupVersion"),
            (METADATA, json!({"name": "b"}), "invalid name (expected a, received b)"),
            (METADATA, json!({"name": "a", "labels": {"b": 1}}), "must be a map of strings"),
            (METADATA, json!({"name": "a", "labels": {"b c": ""}}), "metadata.labels: Invalid value"),
        ] {
            let error = read("v1", pointer, value).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
        assert!(read("v1beta1", "/response/uid", json!("")).is_ok());
    }
}
