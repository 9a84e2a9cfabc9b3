//! The codec of Xebec's services: prost's, with small buffers.
//!
//! A stream keeps its buffer for as long as it is open, and a master has seven streams for each node.

use std::marker::PhantomData;

use prost::Message;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::{ProstDecoder, ProstEncoder};

/// A buffer begins with room for a heartbeat or a bookmark, and grows with its messages.
const FIRST_BUFFER_BYTES: usize = 256;
/// Small messages are joined up to this size.
const JOINED_BYTES: usize = 4 << 10;

/// Encodes `T` and decodes `U`.
pub struct SmallBufferCodec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for SmallBufferCodec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T: Message + 'static, U: Message + Default + 'static> Codec for SmallBufferCodec<T, U> {
    type Encode = T;
    type Decode = U;
    type Encoder = ProstEncoder<T>;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        ProstEncoder::new(BufferSettings::new(FIRST_BUFFER_BYTES, JOINED_BYTES))
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstDecoder::new(BufferSettings::new(FIRST_BUFFER_BYTES, JOINED_BYTES))
    }
}
