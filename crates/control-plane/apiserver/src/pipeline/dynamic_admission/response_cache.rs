//! Remembers what webhooks said about a write, so that deciding it again does not call them again.
//!
//! A write is decided again for many reasons that do not concern its object, such as a concurrent
//! change of a quota. Failed calls count too: a request waits for a dead webhook only once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use xebec_admission::{RequestView, WebhookResponse};

/// The response of a webhook, or why the call failed.
pub(super) type CallResult = Result<WebhookResponse, String>;

/// A webhook's ID and the round of the call.
pub(super) type CallKey = (String, usize);

/// The input and result of the last call for each key.
#[derive(Default)]
pub(crate) struct ResponseCache(Mutex<BTreeMap<CallKey, CachedCall>>);

struct CachedCall {
    input: Arc<RequestView>,
    result: CallResult,
}

impl ResponseCache {
    pub(super) fn get(&self, key: &CallKey, view: &RequestView) -> Option<CallResult> {
        let calls = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        calls.get(key).filter(|call| *call.input == *view).map(|call| call.result.clone())
    }

    pub(super) fn insert(&self, key: CallKey, view: Arc<RequestView>, result: CallResult) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).insert(key, CachedCall { input: view, result });
    }
}
