//! Who has asked for a transaction. It is for the history of changes, and has no effect on the state.

use bytes::Bytes;

/// The sender of a request. Field numbers never change.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct ChangeAuthor {
    /// When a master took the request, in milliseconds since 1970.
    #[prost(int64, tag = "1")]
    pub time_ms: i64,
    /// The user whose rights it had.
    #[prost(string, tag = "2")]
    pub user: String,
    /// The sender, if that is somebody else.
    #[prost(string, tag = "3")]
    pub impersonator: String,
    /// The program, such as `kubectl/v1.37.3`.
    #[prost(string, tag = "4")]
    pub client: String,
    /// The Secret that the request deletes, encrypted under the masters' key. Release 0.4.0 skips this field.
    #[prost(bytes = "bytes", tag = "5")]
    pub sealed_secret: Bytes,
}
