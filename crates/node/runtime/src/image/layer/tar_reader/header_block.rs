//! The fields of a tar header. The dialects share its first 257 bytes, and differ in the rest.

use std::ops::Range;

use rustix::fs::{Dev, Timespec};

use super::LayerError;

pub(super) const BLOCK_BYTES: usize = 512;
const CHECKSUM: Range<usize> = 148..156;

#[derive(Clone, Copy, PartialEq, Eq)]
enum TarDialect {
    V7,
    /// Also the header of a PAX entry.
    Ustar,
    Star,
    Gnu,
}

/// A block with a valid checksum.
pub(super) struct HeaderBlock([u8; BLOCK_BYTES]);

impl HeaderBlock {
    pub(super) fn new(mut block: [u8; BLOCK_BYTES]) -> Result<HeaderBlock, LayerError> {
        let stated = parse_octal(&block[CHECKSUM]);
        block[CHECKSUM].fill(b' ');
        let sum = |value: fn(u8) -> i64| Some(block.iter().copied().map(value).sum());
        // Sun's tar adds signed bytes.
        if stated != sum(i64::from) && stated != sum(|byte| byte.cast_signed().into()) {
            return Err(LayerError::InvalidHeader("checksum"));
        }
        Ok(HeaderBlock(block))
    }

    pub(super) fn type_flag(&self) -> u8 {
        self.0[156]
    }

    pub(super) fn path(&self) -> Vec<u8> {
        let prefix = match self.dialect() {
            TarDialect::Ustar => until_nul(&self.0[345..500]),
            TarDialect::Star => until_nul(&self.0[345..476]),
            TarDialect::Gnu => self.misplaced_prefix(),
            TarDialect::V7 => &[],
        };
        let name = until_nul(&self.0[..100]);
        if prefix.is_empty() { name.to_vec() } else { [prefix, name].join(&b'/') }
    }

    pub(super) fn link_target(&self) -> &[u8] {
        until_nul(&self.0[157..257])
    }

    pub(super) fn mode(&self) -> Result<i64, LayerError> {
        self.number(100..108, "mode")
    }

    pub(super) fn uid(&self) -> Result<i64, LayerError> {
        self.number(108..116, "uid")
    }

    pub(super) fn gid(&self) -> Result<i64, LayerError> {
        self.number(116..124, "gid")
    }

    pub(super) fn size(&self) -> Result<i64, LayerError> {
        self.number(124..136, "size")
    }

    pub(super) fn mtime(&self) -> Result<Timespec, LayerError> {
        Ok(Timespec { tv_sec: self.number(136..148, "mtime")?, tv_nsec: 0 })
    }

    pub(super) fn device(&self) -> Result<Dev, LayerError> {
        if self.dialect() == TarDialect::V7 {
            return Ok(0);
        }
        let part = |field: Range<usize>| {
            let number = parse_number(&self.0[field]).and_then(|number| u32::try_from(number).ok());
            number.ok_or(LayerError::InvalidHeader("device number"))
        };
        Ok(rustix::fs::makedev(part(329..337)?, part(337..345)?))
    }

    /// For GNU's type `S`: the start of the sparse map, and the size of the file.
    pub(super) fn sparse_fields(&self) -> Result<(&[u8], i64), LayerError> {
        if self.dialect() != TarDialect::Gnu {
            return Err(LayerError::InvalidHeader("type"));
        }
        Ok((&self.0[386..483], self.number(483..495, "size")?))
    }

    fn dialect(&self) -> TarDialect {
        match &self.0[257..265] {
            b"ustar  \0" => TarDialect::Gnu,
            magic if !magic.starts_with(b"ustar\0") => TarDialect::V7,
            _ if self.0.ends_with(b"tar\0") => TarDialect::Star,
            _ => TarDialect::Ustar,
        }
    }

    /// Go before 1.8, and so old releases of Docker, wrote ustar's prefix where GNU has two times.
    fn misplaced_prefix(&self) -> &[u8] {
        let is_time = |field: &[u8]| field[0] == 0 || parse_number(field).is_some();
        let prefix = until_nul(&self.0[345..500]);
        if self.0[345..369].chunks(12).all(is_time) || !prefix.is_ascii() { &[] } else { prefix }
    }

    fn number(&self, field: Range<usize>, name: &'static str) -> Result<i64, LayerError> {
        parse_number(&self.0[field]).ok_or(LayerError::InvalidHeader(name))
    }
}

pub(super) fn until_nul(field: &[u8]) -> &[u8] {
    field.split(|byte| *byte == 0).next().unwrap_or(field)
}

/// Octal digits, or, if the highest bit is set, the other bits as a big-endian number in two's complement.
pub(super) fn parse_number(field: &[u8]) -> Option<i64> {
    match field {
        [first @ 0x80..=0xff, rest @ ..] => {
            let start = i64::from((first << 1).cast_signed() >> 1);
            rest.iter().try_fold(start, |number, byte| number.checked_mul(256)?.checked_add((*byte).into()))
        }
        _ => parse_octal(field),
    }
}

/// Spaces and NULs may pad the digits on both sides, and an empty field is 0.
fn parse_octal(field: &[u8]) -> Option<i64> {
    let is_content = |byte: &u8| !matches!(byte, b' ' | 0);
    let Some(start) = field.iter().position(is_content) else { return Some(0) };
    let digits = until_nul(&field[start..=field.iter().rposition(is_content)?]);
    digits
        .iter()
        .try_fold(0, |number: i64, digit| Some(number * 8 + i64::from(char::from(*digit).to_digit(8)?)))
}
