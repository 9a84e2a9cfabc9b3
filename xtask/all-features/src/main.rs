//! A package without code. Its manifest says what it is for.

fn main() {}
