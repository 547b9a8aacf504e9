//! gRPC codec for all services: tonic's prost codec with right-sized buffers.
//!
//! tonic starts each message with an 8 KiB buffer in each direction. Most messages of this API are a few hundred bytes,
//! so with a thousand requests in flight the difference is 16 MiB. A buffer that grows with its message is copied at
//! each step and ends up to twice as large: a 300 MiB response would cost 800 MiB.

use std::any::TypeId;
use std::marker::PhantomData;

use prost::Message;
use prost::bytes::Buf as _;
use tonic::Status;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

use crate::etcdserverpb::TxnRequest;
use crate::txn_size;

/// The initial size of a buffer, which grows as needed.
const BUFFER_BYTES: usize = 512;
/// Bytes of messages batched before they are handed to the connection; tonic's default.
const YIELD_BYTES: usize = 32 * 1024;

/// Encoder that reserves each message's exact size up front.
#[derive(Clone, Debug)]
pub struct FittingEncoder<T>(PhantomData<T>);

impl<T: Message> Encoder for FittingEncoder<T> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, item: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.reserve(item.encoded_len());
        item.encode(buffer)
            .map_err(|error| Status::internal(error.to_string()))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
    }
}

/// Decoder that refuses a transaction that would take too much memory.
#[derive(Clone, Debug)]
pub struct FittingDecoder<U>(PhantomData<U>);

impl<U: Message + Default + 'static> Decoder for FittingDecoder<U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        if TypeId::of::<U>() == TypeId::of::<TxnRequest>() && txn_size::is_inflated(buffer.chunk())
        {
            return Err(Status::invalid_argument(txn_size::TOO_MANY_OPS));
        }
        let decoded = U::decode(buffer).map(Some);
        decoded.map_err(|error| Status::internal(error.to_string()))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
    }
}

/// A prost codec whose buffers are sized to fit each message.
#[derive(Clone, Debug)]
pub struct FittingCodec<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for FittingCodec<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for FittingCodec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = FittingEncoder<T>;
    type Decoder = FittingDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        FittingEncoder(PhantomData)
    }

    fn decoder(&mut self) -> Self::Decoder {
        FittingDecoder(PhantomData)
    }
}
