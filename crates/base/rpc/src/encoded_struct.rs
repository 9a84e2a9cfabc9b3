//! A `google.protobuf.Struct` that stays bytes until it is needed.
//!
//! Its tree can take a hundred times the memory of its bytes. A master reads a message before it knows
//! whether the sender may make the call, so it builds the tree only afterwards.

use prost::bytes::{Buf, BufMut};
use prost::encoding::{self, DecodeContext, WireType};
use prost::{DecodeError, Message};
use prost_types::Struct;

/// The number of a Struct's only field, its entries.
const ENTRIES: u32 = 1;

/// The wire form of a Struct.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EncodedStruct(Vec<u8>);

impl EncodedStruct {
    pub(crate) fn new(fields: &Struct) -> Self {
        Self(fields.encode_to_vec())
    }

    pub(crate) fn to_struct(&self) -> Result<Struct, DecodeError> {
        Struct::decode(self.0.as_slice())
    }
}

impl Message for EncodedStruct {
    fn encode_raw(&self, buffer: &mut impl BufMut) {
        buffer.put_slice(&self.0);
    }

    fn merge_field(
        &mut self,
        number: u32,
        wire_type: WireType,
        buffer: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        if number != ENTRIES {
            return encoding::skip_field(wire_type, number, buffer, context);
        }
        let mut entry: Vec<u8> = Vec::new();
        encoding::bytes::merge(wire_type, &mut entry, buffer, context)?;
        encoding::bytes::encode(ENTRIES, &entry, &mut self.0);
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}

#[cfg(test)]
mod tests {
    use xebec_apimachinery::object::Object;
    use xebec_json::json;

    use super::*;
    use crate::{object, v1};

    #[test]
    fn struct_survives_the_wire_and_is_decoded_only_on_demand() {
        let sent = Object::from_json(json!({"a": [1, {"b": null}], "c": "d"}).to_string().as_bytes());
        let sent = sent.expect("an object");
        let wire = object::encode(&sent, v1::Encoding::Struct).encode_to_vec();
        assert_eq!(object::decode(v1::Object::decode(wire.as_slice()).ok()), Ok(sent));

        let with_broken_entry = [0x0a, 3, 0x0a, 1, 0xff];
        let received = v1::Object::decode(with_broken_entry.as_slice()).expect("the entry is not read");
        assert!(object::decode(Some(received)).expect_err("broken").message.starts_with("object.struct: "));
    }
}
