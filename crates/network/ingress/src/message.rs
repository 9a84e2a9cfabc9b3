//! The parts of a forwarded HTTP message: header fields are rewritten, and bodies are streamed.

pub(crate) mod body_copy;
pub(crate) mod client_response;
pub(crate) mod collected_body;
pub(crate) mod compression;
pub(crate) mod endpoint_request;
pub(crate) mod forwarded;
pub(crate) mod headers;
pub(crate) mod request_body;
pub(crate) mod request_url;
pub(crate) mod response_body;
mod timed_body;
pub(crate) mod upload_progress;
