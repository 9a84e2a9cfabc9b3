//! Quantities such as `500m` and `128Mi`, exact to a billionth and printed in canonical form.
//!
//! The grammar and the canonical form are those of
//! <https://kubernetes.io/docs/reference/kubernetes-api/common-definitions/quantity/>.

use std::fmt;

use xebec_json::Value;

const NANOS: i128 = 1_000_000_000;

/// Twice the maximum of Kubernetes, 2^63. Sums of such values fit easily into 128 bits.
const MAX_NANOS: i128 = (1 << 64) * NANOS;

/// Quantities with more digits exceed the maximum or the precision.
const MAX_DIGITS: usize = 30;

/// An amount, and the kind of suffix for printing it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quantity {
    nanos: i128,
    format: SuffixFormat,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SuffixFormat {
    Decimal,
    Binary,
    Exponent,
}

/// The error for an invalid quantity.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{text:?} is not a valid quantity: write a number with an optional suffix, such as 500m, 2, 128Mi or 1Gi"
)]
pub struct QuantityError {
    text: String,
}

/// Parses a quantity.
///
/// # Errors
/// [`QuantityError`].
pub fn parse(text: &str) -> Result<Quantity, QuantityError> {
    Quantity::parse(text)
}

impl Quantity {
    /// Parses a quantity. Digits beyond a billionth are rounded up.
    ///
    /// # Errors
    /// [`QuantityError`].
    pub fn parse(text: &str) -> Result<Self, QuantityError> {
        parse_parts(text).ok_or_else(|| QuantityError { text: text.to_owned() })
    }

    /// Parses a JSON string or number; `None` if it is not a valid quantity.
    #[must_use]
    pub fn from_json(value: &Value) -> Option<Self> {
        match value {
            Value::String(text) => Self::parse(text).ok(),
            other => Self::parse(&other.to_string()).ok(),
        }
    }

    /// A whole number, printed with a decimal suffix.
    #[must_use]
    pub fn from_value(value: i64) -> Self {
        Self { nanos: i128::from(value) * NANOS, format: SuffixFormat::Decimal }
    }

    /// A number of bytes, printed with a binary suffix.
    #[must_use]
    pub fn from_bytes(bytes: i64) -> Self {
        Self { nanos: i128::from(bytes) * NANOS, format: SuffixFormat::Binary }
    }

    /// A number of thousandths.
    #[must_use]
    pub fn from_millis(millis: i64) -> Self {
        Self { nanos: i128::from(millis) * (NANOS / 1000), format: SuffixFormat::Decimal }
    }

    /// The amount in thousandths, rounded up.
    #[must_use]
    pub fn millis(&self) -> i128 {
        div_up(self.nanos, NANOS / 1000)
    }

    /// The amount in whole units, rounded up.
    #[must_use]
    pub fn value(&self) -> i128 {
        div_up(self.nanos, NANOS)
    }

    /// Whether the amount is less than zero.
    #[must_use]
    pub fn is_negative(&self) -> bool {
        self.nanos < 0
    }

    /// Whether the amount is zero.
    #[must_use]
    pub fn is_zero(&self) -> bool {
        self.nanos == 0
    }
}

impl std::ops::Add for Quantity {
    type Output = Self;

    /// The sum. It has the suffix format of the first operand that is not zero.
    fn add(self, other: Self) -> Self {
        let format = if self.is_zero() { other.format } else { self.format };
        Self { nanos: self.nanos + other.nanos, format }
    }
}

impl std::ops::Sub for Quantity {
    type Output = Self;

    /// The difference. It has the suffix format of the first operand.
    fn sub(self, other: Self) -> Self {
        Self { nanos: self.nanos - other.nanos, format: self.format }
    }
}

impl PartialOrd for Quantity {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.nanos.cmp(&other.nanos))
    }
}

fn div_up(value: i128, divisor: i128) -> i128 {
    value.div_euclid(divisor) + i128::from(value.rem_euclid(divisor) != 0)
}

fn parse_parts(text: &str) -> Option<Quantity> {
    let (negative, rest) = match text.as_bytes().first()? {
        b'-' => (true, &text[1..]),
        b'+' => (false, &text[1..]),
        _ => (false, text),
    };
    let digits_end = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
    let (number, suffix) = rest.split_at(digits_end);
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if (whole.is_empty() && fraction.is_empty()) || fraction.contains('.') {
        return None;
    }
    let (format, multiplier, divisor) = scale(suffix)?;
    let magnitude = to_nanos(whole, fraction, multiplier, divisor).filter(|nanos| *nanos <= MAX_NANOS)?;
    let nanos = if negative { -magnitude } else { magnitude };
    Some(Quantity { nanos, format })
}

fn to_nanos(whole: &str, fraction: &str, multiplier: i128, divisor: i128) -> Option<i128> {
    let fraction = fraction.trim_end_matches('0');
    let digits = format!("{}{fraction}", whole.trim_start_matches('0'));
    if digits.len() > MAX_DIGITS {
        return None;
    }
    let mantissa: i128 = if digits.is_empty() { 0 } else { digits.parse().ok()? };
    let denominator = 10_i128.pow(u32::try_from(fraction.len()).ok()?).checked_mul(divisor)?;
    let scaled = mantissa.checked_mul(multiplier)?;
    // The whole part comes first, so that large binary suffixes fit into 128 bits.
    let whole_nanos = (scaled / denominator).checked_mul(NANOS)?;
    whole_nanos.checked_add(div_up((scaled % denominator).checked_mul(NANOS)?, denominator))
}

/// The format, multiplier and divisor of a suffix.
fn scale(suffix: &str) -> Option<(SuffixFormat, i128, i128)> {
    let decimal = |multiplier, divisor| Some((SuffixFormat::Decimal, multiplier, divisor));
    match suffix {
        "" => decimal(1, 1),
        "n" => decimal(1, NANOS),
        "u" => decimal(1, 1_000_000),
        "m" => decimal(1, 1_000),
        "k" => decimal(1_000, 1),
        "M" => decimal(1_000_000, 1),
        "G" => decimal(NANOS, 1),
        "T" => decimal(1_000 * NANOS, 1),
        "P" => decimal(1_000_000 * NANOS, 1),
        "E" => decimal(NANOS * NANOS, 1),
        _ => binary(suffix).or_else(|| exponent(suffix)),
    }
}

fn binary(suffix: &str) -> Option<(SuffixFormat, i128, i128)> {
    let power = BINARY.iter().position(|known| *known == suffix)?;
    Some((SuffixFormat::Binary, 1 << (10 * (power + 1)), 1))
}

fn exponent(suffix: &str) -> Option<(SuffixFormat, i128, i128)> {
    let digits = suffix.strip_prefix(['e', 'E'])?;
    let power: i32 = digits.parse().ok()?;
    if power.unsigned_abs() > 18 {
        return None;
    }
    let size = 10_i128.pow(power.unsigned_abs());
    Some(if power < 0 { (SuffixFormat::Exponent, 1, size) } else { (SuffixFormat::Exponent, size, 1) })
}

const BINARY: [&str; 6] = ["Ki", "Mi", "Gi", "Ti", "Pi", "Ei"];
/// The decimal suffixes from a billionth upwards, in steps of a thousand.
const DECIMAL: [&str; 10] = ["n", "u", "m", "", "k", "M", "G", "T", "P", "E"];

impl fmt::Display for Quantity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.nanos == 0 {
            return f.write_str("0");
        }
        // Binary quantities with a fraction or below one kibibyte are printed in decimal.
        let whole = self.nanos % NANOS == 0;
        if self.format == SuffixFormat::Binary && whole && (self.nanos / NANOS).abs() >= 1024 {
            let (value, power) = reduce(self.nanos / NANOS, 1024, BINARY.len());
            return write!(f, "{value}{}", if power == 0 { "" } else { BINARY[power - 1] });
        }
        let (value, power) = reduce(self.nanos, 1000, DECIMAL.len() - 1);
        match (self.format, i32::try_from(power).unwrap_or_default() * 3 - 9) {
            (SuffixFormat::Exponent, 0) => write!(f, "{value}"),
            (SuffixFormat::Exponent, exponent) => write!(f, "{value}e{exponent}"),
            _ => write!(f, "{value}{}", DECIMAL[power]),
        }
    }
}

/// Divides by `base` as long as the result is exact.
fn reduce(mut value: i128, base: i128, max_power: usize) -> (i128, usize) {
    let mut power = 0;
    while power < max_power && value % base == 0 {
        value /= base;
        power += 1;
    }
    (value, power)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn values_round_up() {
        let cases = [
            ("500m", 500, 1),
            ("2", 2000, 2),
            ("0.1", 100, 1),
            ("128Mi", 134_217_728_000, 134_217_728),
            ("1.5Gi", 1_610_612_736_000, 1_610_612_736),
            ("1e3", 1_000_000, 1000),
            ("5E-1", 500, 1),
            ("100n", 1, 1),
            ("-1500m", -1500, -1),
            (".5", 500, 1),
            ("8Ei", 9_223_372_036_854_775_808_000, 9_223_372_036_854_775_808),
        ];
        for (text, millis, value) in cases {
            let quantity = parse(text).expect(text);
            assert_eq!((quantity.millis(), quantity.value()), (millis, value), "{text}");
        }
    }

    #[test]
    fn canonical_form_matches_kubernetes() {
        let cases = [
            ("1.5", "1500m"),
            ("1.5Gi", "1536Mi"),
            ("1024Mi", "1Gi"),
            ("1000m", "1"),
            ("0.5", "500m"),
            ("100000", "100k"),
            ("1024", "1024"),
            ("0Mi", "0"),
            ("512", "512"),
            ("1e3", "1e3"),
            ("0.5Mi", "512Ki"),
            ("-0.001", "-1m"),
            ("12E", "12E"),
        ];
        for (text, canonical) in cases {
            assert_eq!(parse(text).expect(text).to_string(), canonical, "{text}");
        }
    }

    #[test]
    fn invalid_input_is_rejected() {
        for text in [
            "",
            "-",
            "Mi",
            "1.2.3",
            "1 Mi",
            "1mi",
            "1KiB",
            "a",
            "1e",
            "1e99",
            "9999999999999999999999999999999",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
    }

    proptest! {
        #[test]
        fn canonical_form_round_trips(
            whole in 0_i64..100_000_000, fraction in 0_u32..1000, suffix in prop::sample::select(vec!["", "m", "k", "M", "Ki", "Mi", "Gi", "e3"]),
        ) {
            let quantity = parse(&format!("{whole}.{fraction}{suffix}")).expect("a quantity");
            let again = parse(&quantity.to_string()).expect("a canonical quantity");
            prop_assert_eq!(quantity.nanos, again.nanos);
            // A binary amount that prints without a suffix reads back as a decimal one, so only that is stable.
            let stable = parse(&again.to_string()).expect("a canonical quantity");
            prop_assert_eq!(again.to_string(), stable.to_string());
        }

        #[test]
        fn parsing_never_panics(text in "[-+]?[0-9.]{0,30}[a-zA-Z]{0,3}[-0-9]{0,12}") {
            let _ = parse(&text);
        }
    }
}
