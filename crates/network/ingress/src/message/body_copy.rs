//! A copy of a short request body, taken while it streams.

use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

use super::upload_progress::UploadProgress;

pub(crate) const MAX_COPY_BYTES: usize = 64 << 10;

pub(crate) struct BodyCopy {
    /// `None` once the body is too long.
    bytes: Mutex<Option<Vec<u8>>>,
    upload: UploadProgress,
}

impl BodyCopy {
    pub(super) fn new(upload: UploadProgress) -> Self {
        Self { bytes: Mutex::new(Some(Vec::new())), upload }
    }

    pub(super) fn append(&self, data: &[u8]) {
        let mut bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner);
        match &mut *bytes {
            Some(bytes) if bytes.len() + data.len() <= MAX_COPY_BYTES => bytes.extend(data),
            _ => *bytes = None,
        }
    }

    /// Stops copying. Returns the body if it is whole.
    pub(crate) fn finish(&self) -> Option<Bytes> {
        let is_whole = self.upload.is_sent();
        let bytes = self.bytes.lock().unwrap_or_else(PoisonError::into_inner).take()?;
        is_whole.then(|| Bytes::from(bytes))
    }
}
