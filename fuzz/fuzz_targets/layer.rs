//! Runs [`xebec_fuzz::check_layer`] under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| xebec_fuzz::check_layer(input));
