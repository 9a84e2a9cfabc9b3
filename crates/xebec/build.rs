//! Packs the binary's 70,000 relative relocations. Every process, including each pod's shim, reads
//! all of them when it starts.

#![allow(clippy::print_stdout, reason = "cargo reads the output of a build script")]

fn main() {
    println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
}
