//! The hashes of htpasswd.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use md5::{Digest as _, Md5};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use sha_crypt::{PasswordHashRef, PasswordVerifier as _, ShaCrypt};
use subtle::ConstantTimeEq as _;
use xebec_ingress_routes::access::HashScheme;

const CRYPT_DIGITS: &[u8; 64] = b"./0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
/// The order in which MD5-crypt writes the bytes of its result.
const BYTE_ORDER: [usize; 16] = [12, 6, 0, 13, 7, 1, 14, 8, 2, 15, 9, 3, 5, 10, 4, 11];
/// The time of SHA-crypt grows with the password, which any client chooses.
const MAX_SHA2_PASSWORD_BYTES: usize = 256;

pub(super) fn matches(hash: &str, password: &[u8]) -> bool {
    let computed = match HashScheme::of(hash) {
        None => return false,
        Some(HashScheme::Bcrypt) => return bcrypt::verify(password, hash).unwrap_or(false),
        Some(HashScheme::Sha2) => {
            return password.len() <= MAX_SHA2_PASSWORD_BYTES
                && PasswordHashRef::new(hash)
                    .is_ok_and(|hash| ShaCrypt::default().verify_password(password, hash).is_ok());
        }
        Some(HashScheme::Sha1) => {
            format!("{{SHA}}{}", BASE64_STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, password)))
        }
        Some(HashScheme::Md5(prefix)) => {
            md5_crypt(password, prefix, hash.split('$').nth(2).unwrap_or_default())
        }
    };
    computed.as_bytes().ct_eq(hash.as_bytes()).into()
}

fn md5_crypt(password: &[u8], prefix: &str, salt_text: &str) -> String {
    let salt_text = &salt_text[..salt_text.floor_char_boundary(8)];
    let salt = salt_text.as_bytes();
    let md5 = |parts: &[&[u8]]| Md5::digest(parts.concat());
    let filler =
        Vec::from_iter(md5(&[password, salt, password]).iter().copied().cycle().take(password.len()));
    let length_bits = (0..usize::BITS - password.len().leading_zeros())
        .map(|bit| if password.len() >> bit & 1 == 1 { 0 } else { password[0] });
    let mut state = md5(&[password, prefix.as_bytes(), salt, &filler, &Vec::from_iter(length_bits)]);
    for round in 0..1000 {
        let (first, last) = if round % 2 == 1 { (password, &state[..]) } else { (&state[..], password) };
        state = md5(&[
            first,
            if round % 3 == 0 { &[] } else { salt },
            if round % 7 == 0 { &[] } else { password },
            last,
        ]);
    }
    let bits = u128::from_le_bytes(BYTE_ORDER.map(|index| state[index]));
    let digits =
        (0..u128::BITS).step_by(6).map(|shift| char::from(CRYPT_DIGITS[(bits >> shift) as usize % 64]));
    format!("{prefix}{salt_text}${}", String::from_iter(digits))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// OpenSSL and libxcrypt made these.
    #[test]
    fn each_scheme_accepts_only_its_password() {
        for hash in [
            "$apr1$Jj9JpNGF$LNqx64SzD1s.06TTxR/hq1",
            "$1$cLBoCnBm$.sI7zoPKzxQIY3uSGFR5/.",
            "$5$6cKfKC2J4BXw/3xQ$3BrGNvAVJJ1lWfuLEHJM8BZxfOs/W7ci0FocUV1Zg.B",
            "$6$rounds=1000$pepper$papecC.IQiI/Lid8A/UCLUSbCXHUWBwd0.6JBFSYDUbODDlSL9azGpec..WkK7sSQ.JzM6wTEHZ9W3fq51az3.",
            "{SHA}xW1RPjcxNvtlKvISgBzLdElH4Zs=",
            "$2y$04$abcdefghijklmnopqrstuuMxs5OiTVedAeRP0cdXM.X1W/73uNpAi",
        ] {
            assert!(matches(hash, "open sesame, a long: pässword".as_bytes()), "{hash}");
            assert!(["", "open sesame", hash].iter().all(|wrong| !matches(hash, wrong.as_bytes())), "{hash}");
        }
    }
}
