//! A request body between its arrival and its decoding, and what makes a request large.
//!
//! A large request waits for one of a few slots before it is decoded, and is processed as
//! [`crate::long_work`]. Its memory and time thus count against its own tenant only.

use std::borrow::Borrow;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::json_size::has_more_values;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_kinds::resource::Resource;

use crate::Patch;

/// The maximum size of a body, as in Kubernetes.
pub(crate) const MAX_BODY_BYTES: usize = 3 << 20;
/// The maximum size of a body that holds no object to store: the options of a delete, and the reviews
/// that every user may create.
pub(crate) const MAX_SHORT_BODY_BYTES: usize = 64 << 10;
/// A request is large if its body or its stored object is longer than this.
pub(crate) const LARGE_BYTES: usize = 32 << 10;
/// A request is large if its decoded body has more values than this.
const LARGE_VALUES: usize = 2_000;
/// CEL can take quadratic time, so it counts as long work on an object with more values than this.
const LONG_CEL_VALUES: usize = 256;

/// The maximum size of a body with an object of this kind.
pub(crate) fn max_body_bytes(row: &Resource) -> usize {
    let is_open_to_all = row.custom.is_none() && row.kind().starts_with("SelfSubject");
    if is_open_to_all { MAX_SHORT_BODY_BYTES } else { MAX_BODY_BYTES }
}

/// Whether an expression on these values can take long.
pub(crate) fn is_long_for_cel<'a>(values: impl IntoIterator<Item = &'a Value>) -> bool {
    has_more_values(values, LONG_CEL_VALUES)
}

/// A body that decodes to `B`.
pub(crate) struct ReceivedBody<'a, B> {
    /// Whether decoding it can take much time or memory.
    pub(super) is_large: bool,
    pub(super) decode: Box<dyn FnOnce() -> Result<B, ApiError> + Send + 'a>,
    /// Whether processing the decoded body can.
    pub(super) turns_out_large: fn(&B) -> bool,
}

impl<'a, B: Send + 'a> ReceivedBody<'a, B> {
    /// A body that is decoded and small.
    pub(crate) fn small(body: B) -> Self {
        Self { is_large: false, decode: Box::new(|| Ok(body)), turns_out_large: |_| false }
    }
}

impl<'a> ReceivedBody<'a, Object> {
    pub(crate) fn object(
        is_large: bool,
        decode: impl FnOnce() -> Result<Object, ApiError> + Send + 'a,
    ) -> Self {
        let turns_out_large = |object: &Object| has_more_values(object.as_map().values(), LARGE_VALUES);
        Self { is_large, decode: Box::new(decode), turns_out_large }
    }
}

impl<'a, P: Borrow<Patch>> ReceivedBody<'a, P> {
    pub(crate) fn patch(is_large: bool, decode: impl FnOnce() -> Result<P, ApiError> + Send + 'a) -> Self {
        Self {
            is_large,
            decode: Box::new(decode),
            turns_out_large: |patch: &P| is_large_patch(patch.borrow()),
        }
    }
}

#[allow(clippy::disallowed_methods, reason = "a JSON patch is no Kubernetes object")]
fn is_large_patch(patch: &Patch) -> bool {
    let (Patch::Merge(value) | Patch::Json(value) | Patch::Strategic(value)) = patch;
    let mut operations = value.as_array().into_iter().flatten();
    has_more_values([value], LARGE_VALUES)
        || operations.any(|operation| operation.get("op").is_some_and(|op| op == "copy"))
}
