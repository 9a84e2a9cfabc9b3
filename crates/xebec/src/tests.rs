//! Tests of the whole binary.

mod command_reference;
