//! Generates a constant for every field of the schema table, so that a misspelled field does not compile.

mod emit;
mod names;
mod table;

use std::path::PathBuf;
use std::{env, fs, io};

const SCHEMA_TABLE: &str = include_str!("../../schema/src/schema_table/table.txt");
const OTHER_TYPES: &str = include_str!("other_types.txt");

#[allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "this is how a build script talks to Cargo"
)]
fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build");
    let table = table::Table::parse(SCHEMA_TABLE.lines().chain(OTHER_TYPES.lines()));
    let folder = PathBuf::from(env::var_os("OUT_DIR").expect("Cargo sets OUT_DIR"));
    fs::write(folder.join("generated.rs"), emit::source(&table))
}
