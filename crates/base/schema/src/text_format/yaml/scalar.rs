//! Resolves plain YAML 1.1 scalars to values, as Go's parser does.

use xebec_json::Number;

/// The value of a plain scalar.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum PlainScalar {
    Null,
    Bool(bool),
    Integer(Number),
    /// A floating-point number, including infinity and NaN, which JSON does not have.
    Float(f64),
    Text,
}

/// Resolves a plain scalar.
pub(super) fn resolve(word: &str) -> PlainScalar {
    match word {
        "" | "~" | "null" | "Null" | "NULL" => PlainScalar::Null,
        "true" | "True" | "TRUE" | "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => {
            PlainScalar::Bool(true)
        }
        "false" | "False" | "FALSE" | "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => {
            PlainScalar::Bool(false)
        }
        ".nan" | ".NaN" | ".NAN" => PlainScalar::Float(f64::NAN),
        ".inf" | ".Inf" | ".INF" | "+.inf" | "+.Inf" | "+.INF" => PlainScalar::Float(f64::INFINITY),
        "-.inf" | "-.Inf" | "-.INF" => PlainScalar::Float(f64::NEG_INFINITY),
        _ if word.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) => number(word),
        _ => PlainScalar::Text,
    }
}

/// Whether a scalar has this value only in YAML 1.1. In YAML 1.2, `yes`, `010` and `1_000` are strings.
pub(super) fn is_yaml_1_1_only(word: &str) -> bool {
    match resolve(word) {
        PlainScalar::Bool(_) => !matches!(word, "true" | "True" | "TRUE" | "false" | "False" | "FALSE"),
        PlainScalar::Integer(_) | PlainScalar::Float(_) => {
            let digits = word.trim_start_matches(['+', '-']).as_bytes();
            let has_leading_zero =
                digits.len() > 1 && digits[0] == b'0' && digits.iter().all(u8::is_ascii_digit);
            has_leading_zero || word.contains('_')
        }
        PlainScalar::Null | PlainScalar::Text => false,
    }
}

fn number(word: &str) -> PlainScalar {
    let digits = word.replace('_', "");
    if let Some(integer) = integer(&digits) {
        return PlainScalar::Integer(integer);
    }
    // Rust parses words as numbers that YAML does not, such as `infinity`.
    let is_decimal = digits.bytes().all(|byte| byte.is_ascii_digit() || b"+-.eE".contains(&byte));
    match digits.parse::<f64>() {
        Ok(float) if is_decimal && float.is_finite() => PlainScalar::Float(float),
        _ => PlainScalar::Text,
    }
}

fn integer(word: &str) -> Option<Number> {
    let (is_negative, digits) = match word.as_bytes() {
        [b'-', ..] => (true, &word[1..]),
        [b'+', ..] => (false, &word[1..]),
        _ => (false, word),
    };
    let (radix, digits) = match digits.as_bytes() {
        [b'0', b'x' | b'X', ..] => (16, &digits[2..]),
        [b'0', b'o' | b'O', ..] => (8, &digits[2..]),
        [b'0', b'b' | b'B', ..] => (2, &digits[2..]),
        [b'0', _, ..] => (8, &digits[1..]),
        _ => (10, digits),
    };
    // A second sign is not a digit.
    let magnitude = digits.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let magnitude = magnitude.then(|| u64::from_str_radix(digits, radix).ok()).flatten()?;
    if is_negative { 0_i64.checked_sub_unsigned(magnitude).map(Number::from) } else { Some(magnitude.into()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn describe(word: &str) -> String {
        match resolve(word) {
            PlainScalar::Null => "null".to_owned(),
            PlainScalar::Bool(value) => value.to_string(),
            PlainScalar::Integer(value) => value.to_string(),
            PlainScalar::Float(value) => format!("{value:?}"),
            PlainScalar::Text => "a text".to_owned(),
        }
    }

    #[test]
    fn plain_scalars_resolve_as_in_kubectl() {
        for (word, value) in [
            ("no", "false"),
            ("On", "true"),
            ("y", "true"),
            ("yEs", "a text"),
            ("NULL", "null"),
            ("", "null"),
            ("010", "8"),
            ("08", "8.0"),
            ("0_1", "1"),
            ("1_000", "1000"),
            ("1_000.5", "1000.5"),
            ("_1", "a text"),
            ("0b11", "3"),
            ("-0b11", "-3"),
            ("0o17", "15"),
            ("-0x1f", "-31"),
            ("0x", "a text"),
            ("0b", "a text"),
            ("+5", "5"),
            ("-0", "0"),
            ("--5", "a text"),
            ("0x+5", "a text"),
            ("1:20", "a text"),
            ("2020-01-01", "a text"),
            ("1.0", "1.0"),
            ("12e03", "12000.0"),
            (".5", "0.5"),
            ("5.", "5.0"),
            ("1e", "a text"),
            ("-", "a text"),
            ("+infinity", "a text"),
            ("1e999", "a text"),
            ("-.INF", "-inf"),
            ("18446744073709551615", "18446744073709551615"),
            ("-9223372036854775808", "-9223372036854775808"),
            ("-9223372036854775809", "-9.223372036854776e18"),
            ("99999999999999999999", "1e20"),
        ] {
            assert_eq!(describe(word), value, "{word}");
        }
    }

    #[test]
    fn scalars_that_only_yaml_1_1_resolves_are_detected() {
        for word in ["no", "y", "Off", "010", "-010", "08", "1_000"] {
            assert!(is_yaml_1_1_only(word), "{word}");
        }
        for word in ["true", "FALSE", "0", "10", "0x10", "0.5", "1e3", "null", "web", ""] {
            assert!(!is_yaml_1_1_only(word), "{word}");
        }
    }
}
