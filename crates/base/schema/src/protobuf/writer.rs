//! Writes the protobuf wire format into one buffer.

use prost::encoding::{self, WireType};

/// Appends fields to a message.
#[derive(Default)]
pub(crate) struct MessageWriter {
    bytes: Vec<u8>,
}

impl MessageWriter {
    /// A message that follows other bytes.
    pub(crate) fn after(prefix: &[u8]) -> Self {
        Self { bytes: prefix.to_vec() }
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        self.bytes
    }

    pub(crate) fn integer(&mut self, number: u32, value: impl Into<i64>) {
        encoding::int64::encode(number, &value.into(), &mut self.bytes);
    }

    pub(crate) fn double(&mut self, number: u32, value: f64) {
        encoding::double::encode(number, &value, &mut self.bytes);
    }

    pub(crate) fn text(&mut self, number: u32, value: &str) {
        self.bytes(number, value.as_bytes());
    }

    pub(crate) fn bytes(&mut self, number: u32, value: &[u8]) {
        self.header(number, value.len());
        self.bytes.extend_from_slice(value);
    }

    /// Writes a nested message. Its length is known only afterwards, so the header then moves in front.
    pub(crate) fn message(&mut self, number: u32, write_fields: impl FnOnce(&mut Self)) {
        let start = self.bytes.len();
        write_fields(self);
        let length = self.bytes.len() - start;
        self.header(number, length);
        self.bytes[start..].rotate_left(length);
    }

    /// Starts a field whose `length` bytes follow.
    pub(crate) fn header(&mut self, number: u32, length: usize) {
        encoding::encode_key(number, WireType::LengthDelimited, &mut self.bytes);
        encoding::encode_varint(length as u64, &mut self.bytes);
    }
}
