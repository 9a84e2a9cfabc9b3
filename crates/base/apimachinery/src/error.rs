//! [`ApiError`]: the API error, with the fields of the Kubernetes `Status` object. HTTP codes are
//! defined here, gRPC codes in `xebec-transport`.

use std::fmt;

use xebec_json::{Value, json};

use crate::excerpt::shorten;

/// The maximum length of an error's message. Messages quote input, which may have megabytes.
const MAX_MESSAGE_BYTES: usize = 32 << 10;
/// The maximum length of a cause's message. It has room for the 5 KiB that a CEL rule may return.
const MAX_CAUSE_BYTES: usize = 8 << 10;
/// The maximum length of a field's path and of an object's name in an error.
const MAX_NAME_BYTES: usize = 1 << 10;
/// How many causes an error lists.
const MAX_CAUSES: usize = 100;

/// The reason of a failure, spelled as `Status.reason` in Kubernetes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reason {
    /// The request is malformed.
    BadRequest,
    /// The client is not authenticated.
    Unauthorized,
    /// The user does not have the permission.
    Forbidden,
    /// The object or resource does not exist.
    NotFound,
    /// The name is taken.
    AlreadyExists,
    /// The object has changed since it was read, or its state does not allow the change.
    Conflict,
    /// The object violates a rule; `causes` names the fields.
    Invalid,
    /// The verb does not apply to the resource.
    MethodNotAllowed,
    /// The resource is not available in any media type that the client accepts.
    NotAcceptable,
    /// The body is larger than the limit.
    RequestEntityTooLarge,
    /// The content type of the body is not supported.
    UnsupportedMediaType,
    /// The revision was compacted: the client must list again.
    Expired,
    /// There was no response in time. The outcome of a write is unknown.
    Timeout,
    /// There are too many concurrent requests: retry later.
    TooManyRequests,
    /// There is no leader or no quorum: retry.
    ServiceUnavailable,
    /// A bug in the server.
    InternalError,
    /// A Kubernetes feature that this server does not support yet.
    NotImplemented,
    /// The store has no room for the write.
    InsufficientStorage,
}

impl Reason {
    /// Every reason.
    pub const ALL: [Self; 18] = [
        Self::BadRequest,
        Self::Unauthorized,
        Self::Forbidden,
        Self::NotFound,
        Self::AlreadyExists,
        Self::Conflict,
        Self::Invalid,
        Self::MethodNotAllowed,
        Self::NotAcceptable,
        Self::RequestEntityTooLarge,
        Self::UnsupportedMediaType,
        Self::Expired,
        Self::Timeout,
        Self::TooManyRequests,
        Self::ServiceUnavailable,
        Self::InternalError,
        Self::NotImplemented,
        Self::InsufficientStorage,
    ];

    /// The HTTP status code, as in Kubernetes.
    #[must_use]
    pub fn http_code(self) -> u16 {
        match self {
            Self::BadRequest => 400,
            Self::Unauthorized => 401,
            Self::Forbidden => 403,
            Self::NotFound => 404,
            Self::MethodNotAllowed => 405,
            Self::NotAcceptable => 406,
            Self::AlreadyExists | Self::Conflict => 409,
            Self::Expired => 410,
            Self::RequestEntityTooLarge => 413,
            Self::UnsupportedMediaType => 415,
            Self::Invalid => 422,
            Self::TooManyRequests => 429,
            Self::InternalError => 500,
            Self::NotImplemented => 501,
            Self::ServiceUnavailable => 503,
            Self::Timeout => 504,
            Self::InsufficientStorage => 507,
        }
    }

    /// The text in `Status.reason`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::BadRequest => "BadRequest",
            Self::Unauthorized => "Unauthorized",
            Self::Forbidden => "Forbidden",
            Self::NotFound => "NotFound",
            Self::AlreadyExists => "AlreadyExists",
            Self::Conflict => "Conflict",
            Self::Invalid => "Invalid",
            Self::MethodNotAllowed => "MethodNotAllowed",
            Self::NotAcceptable => "NotAcceptable",
            Self::RequestEntityTooLarge => "RequestEntityTooLarge",
            Self::UnsupportedMediaType => "UnsupportedMediaType",
            Self::Expired => "Expired",
            Self::Timeout => "Timeout",
            Self::TooManyRequests => "TooManyRequests",
            Self::ServiceUnavailable => "ServiceUnavailable",
            Self::InternalError => "InternalError",
            Self::NotImplemented => "NotImplemented",
            Self::InsufficientStorage => "InsufficientStorage",
        }
    }

    fn parse(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|reason| reason.as_str() == text)
    }
}

/// An invalid field, as in `Status.details.causes`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FieldError {
    /// The path of the field, such as `spec.containers[0].image`.
    pub field: String,
    /// `FieldValueRequired`, `FieldValueInvalid`, `FieldValueNotSupported`,
    /// `FieldValueDuplicate`, `FieldValueForbidden`, `FieldValueTooLong`, ….
    pub reason: String,
    /// What is wrong, and what is valid.
    pub message: String,
}

impl FieldError {
    /// An invalid value.
    pub fn invalid(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new("FieldValueInvalid", field, message)
    }

    /// A missing required value.
    pub fn required(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new("FieldValueRequired", field, message)
    }

    /// A value that is not one of the supported ones.
    pub fn not_supported(field: impl Into<String>, value: &str, supported: &[&str]) -> Self {
        let supported: Vec<String> = supported.iter().map(|value| format!("{value:?}")).collect();
        let message = format!("Unsupported value: {value:?}: supported values: {}", supported.join(", "));
        Self::new("FieldValueNotSupported", field, message)
    }

    /// A duplicate value.
    pub fn duplicate(field: impl Into<String>, value: &str) -> Self {
        Self::new("FieldValueDuplicate", field, format!("Duplicate value: {value:?}"))
    }

    /// A field that must not be set or changed.
    pub fn forbidden(field: impl Into<String>, message: impl Into<String>) -> Self {
        Self::new("FieldValueForbidden", field, message)
    }

    /// An error with any Kubernetes cause type as its reason.
    pub fn new(reason: &str, field: impl Into<String>, message: impl Into<String>) -> Self {
        let field = shorten(field.into(), MAX_NAME_BYTES);
        let message = shorten(message.into(), MAX_CAUSE_BYTES);
        Self { field, reason: reason.into(), message }
    }
}

/// An API error.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ApiError {
    /// The class of the failure.
    pub reason: Reason,
    /// What failed, for which object, and how to fix it.
    pub message: String,
    /// The invalid fields, for [`Reason::Invalid`].
    pub causes: Vec<FieldError>,
    /// More details, such as `{"name": "web", "group": "apps", "kind": "deployments"}`.
    pub details: xebec_json::Map,
}

/// The error for a malformed request.
pub fn bad_request(message: impl Into<String>) -> ApiError {
    ApiError::new(Reason::BadRequest, message)
}

impl ApiError {
    /// An error without details.
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        let message = shorten(message.into(), MAX_MESSAGE_BYTES);
        Self { reason, message, causes: Vec::new(), details: xebec_json::Map::new() }
    }

    /// The error `pods "web" not found`, with details.
    #[must_use]
    pub fn not_found(group: &str, plural: &str, name: &str) -> Self {
        Self::for_object(Reason::NotFound, group, plural, name, "not found")
    }

    /// The error `pods "web" already exists`, with details.
    #[must_use]
    pub fn already_exists(group: &str, plural: &str, name: &str) -> Self {
        Self::for_object(Reason::AlreadyExists, group, plural, name, "already exists")
    }

    /// The error for an object that has changed since it was read.
    #[must_use]
    pub fn conflict(group: &str, plural: &str, name: &str) -> Self {
        let why = "has been modified: read it again and apply your changes to the latest version";
        Self::for_object(Reason::Conflict, group, plural, name, why)
    }

    /// The error `Deployment.apps "web" is invalid: …`, with the first causes in one line.
    #[must_use]
    pub fn invalid(group: &str, kind: &str, name: &str, mut causes: Vec<FieldError>) -> Self {
        let unlisted = causes.len().saturating_sub(MAX_CAUSES);
        causes.truncate(MAX_CAUSES);
        causes.shrink_to_fit();
        let mut list: Vec<String> =
            causes.iter().map(|cause| format!("{}: {}", cause.field, cause.message)).collect();
        list.extend((unlisted > 0).then(|| format!("and {unlisted} more")));
        let why = format!("is invalid: {}", list.join("; "));
        Self { causes, ..Self::for_object(Reason::Invalid, group, kind, name, &why) }
    }

    fn for_object(reason: Reason, group: &str, plural: &str, name: &str, why: &str) -> Self {
        let dot = if group.is_empty() { "" } else { "." };
        let name = &*shorten(name.to_owned(), MAX_NAME_BYTES);
        let mut error = Self::new(reason, format!("{plural}{dot}{group} {name:?} {why}"));
        for (key, value) in [("name", name), ("group", group), ("kind", plural)] {
            if !value.is_empty() {
                error.details.insert(key, value.into());
            }
        }
        error
    }

    /// The error as a Kubernetes `Status` object in JSON.
    #[must_use]
    pub fn to_status_json(&self) -> Vec<u8> {
        let mut details = self.details.clone();
        if !self.causes.is_empty() {
            let causes = self
                .causes
                .iter()
                .map(|cause| json!({"reason": cause.reason, "field": cause.field, "message": cause.message}));
            details.insert("causes", causes.collect());
        }
        let status = json!({
            "kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Failure",
            "message": self.message, "reason": self.reason.as_str(),
            "details": details, "code": self.reason.http_code(),
        });
        status.to_string().into_bytes()
    }

    /// Parses the output of [`ApiError::to_status_json`]; `None` for anything else.
    #[must_use]
    pub fn from_status_json(json: &[u8]) -> Option<Self> {
        let status = xebec_json::parse(json).ok()?;
        let text = |value: &Value, key: &str| Some(value.get(key)?.as_str()?.to_owned());
        let mut details = status.get("details")?.as_object()?.clone();
        let causes = match details.remove("causes") {
            Some(Value::Array(causes)) => causes
                .iter()
                .map(|cause| {
                    Some(FieldError {
                        field: text(cause, "field")?,
                        reason: text(cause, "reason")?,
                        message: text(cause, "message")?,
                    })
                })
                .collect::<Option<_>>()?,
            _ => Vec::new(),
        };
        Some(Self {
            reason: Reason::parse(&text(&status, "reason")?)?,
            message: text(&status, "message")?,
            causes,
            details,
        })
    }
}

impl fmt::Display for ApiError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for ApiError {}
