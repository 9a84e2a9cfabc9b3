//! Writes a list as JSON while the client reads it. The items share their bytes with the state.

use bytes::Bytes;
use serde_json::Value;
use xebec_api::error::{ApiError, Reason};
use xebec_state::ObjectEntry;

use super::represent::Representation;
use crate::{Page, Target};

/// A chunk ends with the item that reaches this size.
const CHUNK_BYTES: usize = 128 << 10;

/// The chunks of a list.
pub(super) struct ListBody {
    target: Target,
    representation: Representation,
    items: std::vec::IntoIter<ObjectEntry>,
    /// The start of the next chunk, `None` after the last one.
    start: Option<Vec<u8>>,
}

impl ListBody {
    pub(super) fn new(target: Target, representation: Representation, page: Page<ObjectEntry>) -> Self {
        let (head, items_key) = representation.list_head(&target, &page);
        let mut start = Value::Object(head).to_string();
        start.pop();
        start.extend([",\"", items_key, "\":["]);
        Self { target, representation, items: page.items.into_iter(), start: Some(start.into()) }
    }

    fn fill(&mut self, mut chunk: Vec<u8>) -> Result<Bytes, ApiError> {
        while let Some(item) = self.items.next() {
            self.representation.write_item(&mut chunk, &self.target, &item)?;
            if self.items.len() == 0 {
                break;
            }
            chunk.push(b',');
            if chunk.len() >= CHUNK_BYTES {
                self.start = Some(Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 8));
                return Ok(chunk.into());
            }
        }
        chunk.extend_from_slice(b"]}\n");
        Ok(chunk.into())
    }

    /// The list as a tree, for other encodings.
    pub(super) fn into_value(self) -> Result<Value, ApiError> {
        let json = self.collect::<Result<Vec<_>, _>>()?.concat();
        serde_json::from_slice(&json).map_err(|error| {
            ApiError::new(Reason::InternalError, format!("a stored object cannot be read: {error}"))
        })
    }

    /// Whether all chunks were taken.
    pub(super) fn is_finished(&self) -> bool {
        self.start.is_none()
    }
}

impl Iterator for ListBody {
    type Item = Result<Bytes, ApiError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.start.take().map(|start| self.fill(start))
    }
}
