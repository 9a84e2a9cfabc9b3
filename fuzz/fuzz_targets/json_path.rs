//! Runs [`xebec_fuzz::check_json_path`] under libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|input: &[u8]| xebec_fuzz::check_json_path(input));
