//! AdmissionReview: the message to a webhook, and its response. Nothing in a response is trusted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_apimachinery::error::{ApiError, FieldError, Reason};
use xebec_json::{Value, json};
use xebec_model::admission_review::{self, request, response};
use xebec_model::{AdmissionReview, Status, status, status_cause, status_details};

use crate::RequestView;

/// Warnings travel in headers, whose size clients limit.
const MAX_WARNING_CHARS: usize = 1024;

/// The versions of `admission.k8s.io`. Their fields are the same; v1 requires more of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReviewVersion {
    /// `v1`.
    V1,
    /// `v1beta1`.
    V1Beta1,
}

/// A valid response of a webhook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WebhookResponse {
    /// The `Status` of a refusal; `None` if the request is allowed.
    refusal: Option<Status>,
    /// The JSON patch, unless it is empty.
    pub patch: Option<Value>,
    /// Warnings for the user.
    pub warnings: Vec<String>,
    /// Annotations for the audit log, without the webhook's prefix.
    pub audit_annotations: Vec<(String, String)>,
}

impl ReviewVersion {
    pub(crate) fn parse(version: &str) -> Option<Self> {
        match version {
            "v1" => Some(Self::V1),
            "v1beta1" => Some(Self::V1Beta1),
            _ => None,
        }
    }

    fn api_version(self) -> &'static str {
        match self {
            Self::V1 => "admission.k8s.io/v1",
            Self::V1Beta1 => "admission.k8s.io/v1beta1",
        }
    }

    /// The body of a call.
    #[must_use]
    pub fn encode_request(self, uid: &str, view: &RequestView) -> Vec<u8> {
        let mut review: AdmissionReview =
            json!({"apiVersion": self.api_version(), "kind": "AdmissionReview", "request": view.attributes})
                .into();
        request::UID.set(&mut review, uid);
        request::OBJECT.set(&mut review, view.object.clone());
        request::OLD_OBJECT.set(&mut review, view.old_object.clone());
        review.json().to_string().into_bytes()
    }

    /// Reads the response to the call `uid`.
    ///
    /// # Errors
    /// What is wrong with the response. It counts as a failed call.
    pub fn decode_response(
        self,
        uid: &str,
        is_mutating: bool,
        body: &[u8],
    ) -> Result<WebhookResponse, String> {
        let review = serde_json::from_slice::<AdmissionReview>(body)
            .map_err(|error| format!("it is not JSON: {error}"))?;
        if admission_review::RESPONSE.find(&review).is_none() {
            return Err("webhook response was absent".into());
        }
        if self == Self::V1 {
            check_v1(&review, uid, is_mutating)?;
        }
        let is_allowed = response::ALLOWED.get(&review);
        let annotations = response::AUDIT_ANNOTATIONS.get(&review);
        let warnings = response::WARNINGS.get(&review).filter(|warning| !warning.is_empty());
        Ok(WebhookResponse {
            refusal: (!is_allowed).then(|| response::STATUS.get(&review).clone()),
            patch: if is_allowed && is_mutating { decode_patch(&review)? } else { None },
            warnings: warnings.map(to_warning).collect(),
            audit_annotations: annotations.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
        })
    }
}

/// A text as one short line.
pub(crate) fn to_warning(text: &str) -> String {
    text.chars().take(MAX_WARNING_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect()
}

fn check_v1(review: &AdmissionReview, uid: &str, is_mutating: bool) -> Result<(), String> {
    if response::UID.find(review) != Some(uid) {
        return Err(format!("expected response.uid={uid:?}, got {:?}", response::UID.get(review)));
    }
    let api_version = admission_review::API_VERSION.get(review);
    let kind = admission_review::KIND.get(review);
    if (api_version, kind) != (ReviewVersion::V1.api_version(), "AdmissionReview") {
        return Err(format!(
            "expected webhook response of admission.k8s.io/v1, Kind=AdmissionReview, got {api_version}, Kind={kind}"
        ));
    }
    match (find_patch(review).is_some(), response::PATCH_TYPE.find(review)) {
        (false, None) => Ok(()),
        _ if !is_mutating => {
            Err("validating webhook may not return response.patch or response.patchType".into())
        }
        (true, Some("JSONPatch")) => Ok(()),
        (true, Some(other)) => Err(format!("unsupported patch type {other:?}")),
        (true, None) => Err("webhook returned response.patch but not response.patchType".into()),
        (false, Some(_)) => Err("webhook returned response.patchType but not response.patch".into()),
    }
}

fn find_patch(review: &AdmissionReview) -> Option<&Value> {
    response::PATCH.json(review).filter(|patch| *patch != "")
}

fn decode_patch(review: &AdmissionReview) -> Result<Option<Value>, String> {
    let Some(patch) = find_patch(review) else { return Ok(None) };
    // Go's decoder skips the line breaks that some encoders write.
    let json = patch.as_str().and_then(|text| STANDARD.decode(text.replace(['\r', '\n'], "")).ok());
    let operations =
        serde_json::from_slice::<Option<Vec<Value>>>(&json.ok_or("response.patch is not base64")?)
            .map_err(|error| format!("response.patch is not a JSON patch: {error}"))?;
    let operations = operations.unwrap_or_default();
    Ok((!operations.is_empty()).then_some(Value::Array(operations)))
}

impl WebhookResponse {
    /// The error for the user, if the webhook with this name refused the request.
    #[must_use]
    pub fn denial(&self, webhook: &str) -> Option<ApiError> {
        let status = self.refusal.as_ref()?;
        let message = match (status::MESSAGE.get(status), status::REASON.get(status)) {
            ("", "") => format!("admission webhook {webhook:?} denied the request without explanation"),
            ("", detail) | (detail, _) => {
                format!("admission webhook {webhook:?} denied the request: {detail}")
            }
        };
        let mut error = ApiError::new(denial_reason(status), message);
        let details = status::DETAILS.get(status);
        for field in [status_details::NAME, status_details::GROUP, status_details::KIND] {
            error.details.extend(field.find(details).map(|text| (field.name(), text.into())));
        }
        for cause in status_details::CAUSES.get(details) {
            let [reason, field, message] = [status_cause::REASON, status_cause::FIELD, status_cause::MESSAGE]
                .map(|field| field.get(cause));
            error.causes.push(FieldError::new(reason, field, message));
        }
        Some(error)
    }
}

/// The reason that the status names, or else the one of its HTTP code.
fn denial_reason(status: &Status) -> Reason {
    let named = Reason::ALL.into_iter().find(|reason| status::REASON.get(status) == reason.as_str());
    // From the end, so that 409 is `Conflict`: clients take `AlreadyExists` for a success.
    let by_code =
        Reason::ALL.into_iter().rfind(|reason| status::CODE.get(status) == i64::from(reason.http_code()));
    named.or(by_code).unwrap_or(Reason::BadRequest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(is_mutating: bool, response: &Value) -> Result<WebhookResponse, String> {
        let review =
            json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response});
        ReviewVersion::V1.decode_response("1", is_mutating, review.to_string().as_bytes())
    }

    fn with_patch(patch: &str) -> Value {
        json!({"uid": "1", "allowed": true, "patchType": "JSONPatch", "patch": STANDARD.encode(patch)})
    }

    #[test]
    fn invalid_responses_are_failed_calls() {
        for (is_mutating, response, expected) in [
            (true, json!([]), "webhook response was absent"),
            (true, json!({"uid": "2"}), r#"expected response.uid="1", got "2""#),
            (true, json!({"uid": "1", "patch": "W10="}), "webhook returned response.patch but not"),
            (true, json!({"uid": "1", "patchType": "JSONPatch"}), "webhook returned response.patchType but"),
            (
                true,
                json!({"uid": "1", "allowed": true, "patchType": "JSONPatch", "patch": []}),
                "response.patch is not base64",
            ),
            (true, with_patch("{}"), "response.patch is not a JSON patch"),
            (false, with_patch("[]"), "validating webhook may not return"),
        ] {
            let error = decode(is_mutating, &response).expect_err("invalid");
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn empty_patches_are_none() {
        for patch in ["[]", "null"] {
            assert_eq!(decode(true, &with_patch(patch)).expect("valid").patch, None);
        }
    }

    #[test]
    fn v1beta1_needs_no_uid() {
        let body = br#"{"response": {"allowed": true, "warnings": ["a\nb", ""]}}"#;
        let response = ReviewVersion::V1Beta1.decode_response("1", true, body).expect("valid");
        assert_eq!((response.denial("a"), response.warnings), (None, vec!["a b".to_owned()]));
    }

    #[test]
    fn denials_keep_the_status_of_the_webhook() {
        for (status, reason, ending) in [
            (Value::Null, Reason::BadRequest, " without explanation"),
            (json!({"code": 200, "reason": "too big"}), Reason::BadRequest, ": too big"),
            (json!({"code": 409, "message": "no"}), Reason::Conflict, ": no"),
            (json!({"reason": "Forbidden", "message": "no"}), Reason::Forbidden, ": no"),
        ] {
            let response = decode(false, &json!({"uid": "1", "status": status})).expect("valid");
            let message = format!("admission webhook \"a\" denied the request{ending}");
            assert_eq!(response.denial("a"), Some(ApiError::new(reason, message)));
        }
    }
}
