//! Hashes for generated names: FNV-1a, spelled with Kubernetes' alphabet, which has no vowels so
//! that no words occur.

const ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

/// 64-bit FNV-1a.
pub(crate) struct Fnv(u64);

impl Default for Fnv {
    fn default() -> Self {
        Self(0xcbf2_9ce4_8422_2325)
    }
}

impl Fnv {
    pub(crate) fn write(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.0 = (self.0 ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
        }
    }

    /// The hash. The upper bits are folded in, so that inputs with a common prefix differ in every
    /// letter.
    pub(crate) fn finish(&self) -> u64 {
        let folded = (self.0 ^ (self.0 >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        folded ^ (folded >> 33)
    }
}

/// Encodes a hash as `length` letters.
pub(crate) fn suffix(mut hash: u64, length: usize) -> String {
    let base = ALPHABET.len() as u64;
    let mut letters = String::with_capacity(length);
    for _ in 0..length {
        let digit = usize::try_from(hash % base).expect("the remainder is less than 27");
        letters.push(char::from(ALPHABET[digit]));
        hash /= base;
    }
    letters
}
