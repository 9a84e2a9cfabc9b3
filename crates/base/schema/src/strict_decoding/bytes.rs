//! Canonicalizes base64 in all byte fields. Accepts what Go's decoder accepts: line breaks
//! anywhere, and unused bits in the last character.

use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig, STANDARD};
use base64::{Engine as _, alphabet};

const LENIENT: GeneralPurpose = GeneralPurpose::new(
    &alphabet::STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// The canonical base64 of the same bytes. `None` if `text` is not base64.
pub(super) fn canonical(text: &str) -> Option<String> {
    let joined = text.replace(['\r', '\n'], "");
    Some(STANDARD.encode(LENIENT.decode(joined).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_that_go_accepts_is_canonicalized() {
        for (text, bytes) in [
            ("LS0tLS1C\nRUdJTg==\n", "-----BEGIN"),
            ("LS0t\r\nLS1CRUdJTg=\n=", "-----BEGIN"),
            ("\n", ""),
            ("ZR==", "e"),
            ("ZWb=", "ef"),
        ] {
            let canonical = canonical(text).unwrap_or_else(|| panic!("{text:?}"));
            assert_eq!(STANDARD.decode(&canonical).as_deref(), Ok(bytes.as_bytes()), "{text:?}");
            assert_eq!(super::canonical(&canonical), Some(canonical), "{text:?}");
        }
    }

    #[test]
    fn invalid_base64_is_rejected() {
        for text in ["ZQ", "ZQ=", "Z Q==", "ZQ==\t", "pa$$word", "2026-11-24T10:00:00Z", "_-8="] {
            assert_eq!(canonical(text), None, "{text:?}");
        }
    }
}
