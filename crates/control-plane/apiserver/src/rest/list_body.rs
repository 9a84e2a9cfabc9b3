//! Writes a list while the client reads it. The items share their bytes with the state, and at most one of
//! them is a tree at a time.

use std::sync::Arc;

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};
use xebec_schema::protobuf::ListEncoder;
use xebec_schema::text_format::yaml;
use xebec_schema::written_fields::WrittenFields;
use xebec_state::ObjectEntry;

use super::completion::{CompletionCache, fields_to_complete};
use super::negotiate::{MediaType, ObjectForm};
use super::represent::Representation;
use crate::{Page, Target, long_work};

/// A chunk ends with the item that reaches this size.
const CHUNK_BYTES: usize = 128 << 10;
/// About this many chunks wait in the HTTP server for a slow client.
const QUEUED_CHUNKS: usize = 4;

/// A list before it is encoded.
pub(super) struct ListBody {
    target: Target,
    representation: Representation,
    /// The fields apart from the items.
    head: Map,
    items_key: &'static str,
    page: Page<ObjectEntry>,
    /// The fields that the items get, if they are whole objects of a built-in kind.
    written_fields: Option<&'static WrittenFields>,
    completions: Arc<CompletionCache>,
}

/// The chunks of an encoded list.
pub(super) struct ListChunks {
    list: ListBody,
    format: ListFormat,
    next_item: usize,
    /// The start of the next chunk, `None` after the last one.
    start: Option<Vec<u8>>,
}

enum ListFormat {
    Json,
    Yaml,
    Protobuf(ListEncoder),
}

impl ListBody {
    pub(super) fn new(
        target: Target,
        representation: Representation,
        page: Page<ObjectEntry>,
        completions: Arc<CompletionCache>,
    ) -> Self {
        let (head, items_key) = representation.list_head(&target, &page);
        let written_fields =
            if representation.form == ObjectForm::Whole { fields_to_complete(&target.row) } else { None };
        Self { target, representation, head, items_key, page, written_fields, completions }
    }

    /// Leaves the items as they are stored, for protobuf, which has no use for zero values.
    pub(super) fn omit_zero_values(&mut self) {
        self.written_fields = None;
    }

    /// The size of the items as they are stored.
    pub(super) fn bytes(&self) -> usize {
        self.page.bytes()
    }

    /// The whole list as a tree.
    pub(super) fn into_value(mut self) -> Value {
        let items = self.page.items.iter().map(|entry| self.item_tree(entry).into_value()).collect();
        self.head.insert(self.items_key, items);
        self.head.into()
    }

    /// The chunks in a media type, or as JSON if the list has no such form. YAML needs at least one item.
    pub(super) fn into_chunks(self, media: MediaType) -> ListChunks {
        let head = Value::Object(self.head.clone());
        let encoder = (media == MediaType::Protobuf).then(|| ListEncoder::new(&self.head)).flatten();
        let (start, format) = if let Some(encoder) = encoder {
            // The length precedes the items, so they are encoded twice rather than kept.
            let lengths =
                self.page.items.iter().map(|entry| encoder.item(self.item_tree(entry).as_map()).len());
            let length = long_work::run(true, || lengths.sum::<usize>());
            (encoder.start(length), ListFormat::Protobuf(encoder))
        } else if media == MediaType::Yaml {
            (format!("{}{}:\n", yaml::to_string(&head), self.items_key).into(), ListFormat::Yaml)
        } else {
            let mut start = head.to_string();
            start.pop();
            start.extend([",\"", self.items_key, "\":["]);
            (start.into(), ListFormat::Json)
        };
        ListChunks { list: self, format, next_item: 0, start: Some(start) }
    }

    fn write_item(&self, out: &mut Vec<u8>, entry: &ObjectEntry) {
        match self.written_fields {
            Some(fields) => self.completions.write_item(out, fields, entry),
            None => self.representation.write_item(out, &self.target, entry),
        }
    }

    fn item_tree(&self, entry: &ObjectEntry) -> Object {
        let mut json = Vec::new();
        self.write_item(&mut json, entry);
        Object::from_json_lossy(&json)
    }
}

impl ListChunks {
    pub(super) fn content_type(&self) -> &'static str {
        match self.format {
            ListFormat::Json => "application/json",
            ListFormat::Yaml => "application/yaml",
            ListFormat::Protobuf(_) => xebec_schema::protobuf::MEDIA_TYPE,
        }
    }

    /// Whether all chunks were taken.
    pub(super) fn is_finished(&self) -> bool {
        self.start.is_none()
    }

    /// About the most memory that the list holds while its client does not read.
    pub(super) fn held_bytes(&self) -> usize {
        let items = &self.list.page.items;
        let values = items.iter().map(|entry| &entry.value);
        // Converted items share nothing with the state.
        let own: usize = values.clone().filter(|value| value.is_unique()).map(Bytes::len).sum();
        let largest_chunk = CHUNK_BYTES + values.map(Bytes::len).max().unwrap_or(0);
        size_of_val(items.as_slice()) + own + QUEUED_CHUNKS * largest_chunk
    }

    fn fill(&mut self, mut chunk: Vec<u8>) -> Bytes {
        let list = &self.list;
        while let Some(entry) = list.page.items.get(self.next_item) {
            if chunk.len() >= CHUNK_BYTES {
                self.start = Some(Vec::with_capacity(CHUNK_BYTES + CHUNK_BYTES / 8));
                return chunk.into();
            }
            match &self.format {
                ListFormat::Json => {
                    chunk.extend((self.next_item > 0).then_some(b','));
                    list.write_item(&mut chunk, entry);
                }
                ListFormat::Yaml => {
                    let sequence = Value::Array(vec![list.item_tree(entry).into_value()]);
                    chunk.extend_from_slice(yaml::to_string(&sequence).as_bytes());
                }
                ListFormat::Protobuf(encoder) => chunk.extend(encoder.item(list.item_tree(entry).as_map())),
            }
            self.next_item += 1;
        }
        if matches!(self.format, ListFormat::Json) {
            chunk.extend_from_slice(b"]}\n");
        }
        chunk.into()
    }
}

impl Iterator for ListChunks {
    type Item = Bytes;

    fn next(&mut self) -> Option<Self::Item> {
        self.start.take().map(|start| self.fill(start))
    }
}
