//! Linker settings that make the binary smaller and quicker to start.

#![allow(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "this is how a build script talks to cargo"
)]

fn main() {
    // Every process, including each pod's shim, reads all 70,000 relative relocations when it starts.
    println!("cargo::rustc-link-arg-bins=-Wl,-z,pack-relative-relocs");
    // Merges identical functions, as many crates instantiate the same generic code. `cargo install` may use
    // GNU ld, which cannot.
    if std::env::var("CARGO_ENCODED_RUSTFLAGS").is_ok_and(|flags| flags.contains("-fuse-ld=mold")) {
        println!("cargo::rustc-link-arg-bins=-Wl,--icf=all");
    }
}
