//! The types of fields that have no fields of their own.

use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use xebec_apimachinery::quantity::Quantity;
use xebec_apimachinery::time;
use xebec_json::Value;

use super::{FieldType, HasZero, IntoField};

/// A string.
pub enum Text {}
/// A 32-bit or 64-bit integer.
pub enum Integer {}
/// A boolean.
pub enum Boolean {}
/// Bytes, which JSON holds in base64.
pub enum Bytes {}
/// A time in whole seconds.
pub enum Time {}
/// A time in microseconds.
pub enum MicroTime {}
/// An integer or a string, such as a percentage or the name of a port.
pub enum IntOrText {}
/// Any value.
pub enum Json {}

/// The value of an [`IntOrText`] field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IntOrString<'a> {
    /// A number.
    Int(i64),
    /// A string.
    String(&'a str),
}

impl fmt::Display for IntOrString<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Int(number) => number.fmt(f),
            Self::String(text) => text.fmt(f),
        }
    }
}

macro_rules! readers {
    ($($type:ty => $read:ty $([$zero:expr])?: |$json:ident| $body:expr;)+) => {$(
        impl FieldType for $type {
            type Read<'a> = $read;

            fn read($json: &Value) -> Option<Self::Read<'_>> {
                $body
            }
        }

        $(impl HasZero for $type {
            fn zero<'a>() -> Self::Read<'a> {
                $zero
            }
        })?
    )+};
}

readers! {
    Text => &'a str [""]: |json| json.as_str();
    Integer => i64 [0]: |json| json.as_i64();
    Boolean => bool [false]: |json| json.as_bool();
    Bytes => Vec<u8> [Vec::new()]: |json| STANDARD.decode(json.as_str()?).ok();
    Json => &'a Value [&Value::Null]: |json| Some(json).filter(|json| !json.is_null());
    Time => Timestamp: |json| time::parse(json.as_str()?);
    MicroTime => Timestamp: |json| time::parse(json.as_str()?);
    Quantity => Quantity: |json| Quantity::from_json(json);
    IntOrText => IntOrString<'a>: |json| {
        json.as_str().map(IntOrString::String).or(json.as_i64().map(IntOrString::Int))
    };
}

macro_rules! writers {
    ($($type:ty => $($written:ty),+: |$value:ident| $body:expr;)+) => {$($(
        impl IntoField<$type> for $written {
            fn into_json(self) -> Value {
                let $value = self;
                $body.into()
            }
        }
    )+)+};
}

writers! {
    Text => String, &str: |text| text;
    Text => &String: |text| text.as_str();
    Integer => i64, i32, u64, u32, u16, usize: |number| number;
    Boolean => bool: |value| value;
    Bytes => &[u8]: |bytes| STANDARD.encode(bytes);
    Time => Timestamp: |at| time::rfc3339(at);
    MicroTime => Timestamp: |at| time::rfc3339_micro(at);
    Quantity => Quantity: |amount| amount.to_string();
    IntOrText => i64, &str: |value| value;
}

/// A string with a fixed set of values. Stored objects may have others, which read as not set.
pub trait Choice: Copy {
    /// All values as they are written, sorted.
    const NAMES: &[&str];

    /// The value as it is written.
    fn as_str(self) -> &'static str;
}

/// Declares the enum of a [`Choice`].
macro_rules! choices {
    ($name:ident { $($variant:ident = $text:literal,)+ }) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($variant,)+
        }

        impl $name {
            #[must_use]
            pub fn parse(text: &str) -> Option<Self> {
                match text {
                    $($text => Some(Self::$variant),)+
                    _ => None,
                }
            }

            #[must_use]
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }
        }

        impl crate::field::Choice for $name {
            const NAMES: &[&str] = &[$($text),+];

            fn as_str(self) -> &'static str {
                self.as_str()
            }
        }

        impl crate::field::FieldType for $name {
            type Read<'a> = Self;

            fn read(json: &xebec_json::Value) -> Option<Self> {
                Self::parse(json.as_str()?)
            }
        }

        impl crate::field::IntoField<Self> for $name {
            fn into_json(self) -> xebec_json::Value {
                self.as_str().into()
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }
    };
}

pub(crate) use choices;
