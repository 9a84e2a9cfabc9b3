//! Runs [`xebec_fuzz::check_yaml`] under libFuzzer.

#![no_main]

// The parser's library panics on some texts, which become errors. libFuzzer's hook would end the run before that.
libfuzzer_sys::fuzz_target!(init: drop(std::panic::take_hook()), |input: &[u8]| xebec_fuzz::check_yaml(input));
