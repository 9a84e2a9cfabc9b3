//! What a server's refusal means: whether it may pass by itself, and otherwise what the user has to do.

use reqwest::StatusCode;

use super::xml::element;

pub(super) const NOT_S3: &str = "the server does not answer as S3 does: check AWS_ENDPOINT_URL";
const COLD_OBJECT: &str = "InvalidObjectState";

/// These come also with a status that does not say so.
const TEMPORARY_CODES: [&str; 8] = [
    "BadDigest",
    "ConditionalRequestConflict",
    "IncompleteBody",
    "InternalError",
    "OperationAborted",
    "RequestTimeout",
    "ServiceUnavailable",
    "SlowDown",
];

/// An answer that reports a failure.
#[derive(Debug, thiserror::Error)]
#[error("{cause}: {cure}")]
pub struct StorageRefusal {
    status: StatusCode,
    code: String,
    pub(super) cause: String,
    cure: String,
}

/// What the cure depends on, beside the answer's status and body.
pub(super) struct RefusalContext<'a> {
    pub(super) own_region: &'a str,
    /// From the answer's headers.
    pub(super) bucket_region: Option<&'a str>,
    pub(super) has_session_token: bool,
}

impl StorageRefusal {
    pub(super) fn new(status: StatusCode, body: &str, context: &RefusalContext<'_>) -> Self {
        let code = element(body, "Code").unwrap_or(status.canonical_reason().unwrap_or(status.as_str()));
        let may_be_region = status.is_redirection() || status == StatusCode::BAD_REQUEST;
        let region = context.bucket_region.or_else(|| element(body, "Region"));
        let cure = match (find_cure(status, code, context.has_session_token), region) {
            (Some(cure), _) => cure.to_owned(),
            (None, Some(region)) if may_be_region && !region.is_empty() && region != context.own_region => {
                format!("set AWS_REGION={}, where the bucket is", region.escape_debug())
            }
            (None, _) => "check AWS_ENDPOINT_URL and AWS_REGION".to_owned(),
        };
        let message = element(body, "Message").map(|message| format!(" ({message})")).unwrap_or_default();
        let cause = format!("the storage answers {code}{message}").replace(char::is_control, " ");
        Self { status, code: code.to_owned(), cause, cure }
    }

    /// Whether the object or the bucket is missing.
    pub fn is_not_found(&self) -> bool {
        self.status == StatusCode::NOT_FOUND
    }

    /// Whether the credentials lack the right. A cold object has the same status.
    pub fn is_forbidden(&self) -> bool {
        self.status == StatusCode::FORBIDDEN && self.code != COLD_OBJECT
    }

    /// Whether the bucket has no room.
    pub fn is_out_of_room(&self) -> bool {
        is_out_of_room(self.status, &self.code)
    }

    /// Whether an object or an upload is missing, and not the whole bucket.
    pub(super) fn is_missing_in_bucket(&self) -> bool {
        self.is_not_found() && self.code != "NoSuchBucket"
    }

    /// Whether the range begins after the object's last byte.
    pub(super) fn is_beyond_the_end(&self) -> bool {
        self.status == StatusCode::RANGE_NOT_SATISFIABLE
    }

    pub(super) fn is_temporary(&self) -> bool {
        match self.status {
            StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => true,
            StatusCode::NOT_IMPLEMENTED
            | StatusCode::HTTP_VERSION_NOT_SUPPORTED
            | StatusCode::INSUFFICIENT_STORAGE => false,
            status => status.is_server_error() || TEMPORARY_CODES.contains(&self.code.as_str()),
        }
    }
}

fn is_out_of_room(status: StatusCode, code: &str) -> bool {
    status == StatusCode::INSUFFICIENT_STORAGE || code.ends_with("QuotaExceeded")
}

fn find_cure(status: StatusCode, code: &str, has_session_token: bool) -> Option<&'static str> {
    Some(match code {
        "NoSuchBucket" => "create the bucket",
        "NoSuchKey" => "check the name",
        "NoSuchUpload" => "the server has dropped the unfinished upload: try again",
        "ExpiredToken" | "TokenRefreshRequired" => {
            "AWS_SESSION_TOKEN has expired: set new credentials, and for scheduled backups repeat `xctl backups \
             enable` with a key that needs no token"
        }
        // A server may forget a temporary key as soon as it has expired.
        "InvalidToken" | "InvalidTokenId" | "InvalidAccessKeyId" if has_session_token => {
            "AWS_SESSION_TOKEN has expired, or is not that of AWS_ACCESS_KEY_ID: set new credentials, and for \
             scheduled backups repeat `xctl backups enable` with a key that needs no token"
        }
        "InvalidToken" | "InvalidTokenId" => "the key is a temporary one: set its AWS_SESSION_TOKEN",
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" => "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        "AccessDenied" if has_session_token => {
            "check the key's rights, this host's clock, and whether AWS_SESSION_TOKEN has expired"
        }
        "AccessDenied" => "check the key's rights, and this host's clock",
        "RequestTimeTooSkewed" => "set the clocks of this host and of the server",
        COLD_OBJECT => {
            "the object is in a cold storage class: bring the backups back with the provider's tools, and remove \
             the bucket's rule that archives them"
        }
        "SecondLevelDomainForbidden" | "PathStyleDomainForbidden" | "VirtualHostDomainRequired" => {
            "set AWS_S3_ADDRESSING_STYLE=virtual"
        }
        _ if is_out_of_room(status, code) => "make room in the bucket, or raise its quota",
        _ => return None,
    })
}
