//! JSON values, laid out for Kubernetes objects: many small maps, short strings, and copies that differ in a few fields.
//!
//! - A small map is one allocation, and a key or string of up to 23 bytes is none.
//! - A clone shares all maps and strings. A change copies only the maps and lists on its path.
//! - Keys are sorted, so equal values have equal text.
//!
//! All other crates use these values. `serde_json` reads and writes the text. The names here are those of its `Value`,
//! so that they need no learning.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - What a master has accepted, every component can read: no key has a special meaning, as one has in serde_json's own
//!   `Value`.
//! - A large map is a B-tree, so no order of keys makes inserting them quadratic.

mod from_value;
mod literal;
mod merge_patch;
mod parse;
mod salvage;
pub mod sorted_map;
mod to_value;
mod value;

pub use serde_json::Number;
pub use smol_str::{SmolStr, SmolStrBuilder};

pub use self::from_value::from_value;
pub use self::merge_patch::merge_patch;
pub use self::parse::{parse, parse_as};
pub use self::salvage::salvage;
pub use self::sorted_map::SortedMap;
pub use self::to_value::to_value;
pub use self::value::{Map, Value, ValueIndex, pointer_steps};

#[cfg(test)]
mod tests;
