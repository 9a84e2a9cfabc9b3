//! Writes tar entries byte by byte, in each dialect, and without the checks of a tar library.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::image) enum TarDialect {
    /// No magic, numbers padded with spaces, and folders that only a slash marks.
    V7,
    Ustar,
    /// With a checksum of signed bytes.
    Star,
    /// Long names as entries of their own, and numbers in base 256.
    Gnu,
    /// GNU's magic with ustar's prefix.
    OldGo,
    Pax,
}

#[derive(Debug, Clone, Default)]
pub(in crate::image) struct RawEntry {
    pub(in crate::image) type_flag: u8,
    pub(in crate::image) path: Vec<u8>,
    pub(in crate::image) link_target: Vec<u8>,
    pub(in crate::image) mode: u32,
    pub(in crate::image) uid: u32,
    pub(in crate::image) gid: u32,
    pub(in crate::image) mtime: i64,
    pub(in crate::image) device: [i64; 2],
    /// Replaces the size of the content in the header.
    pub(in crate::image) stated_size: Option<i64>,
    pub(in crate::image) records: Vec<u8>,
    pub(in crate::image) content: Vec<u8>,
}

pub(in crate::image) fn pax_record(key: &str, value: &[u8]) -> Vec<u8> {
    let rest = [b" ", key.as_bytes(), b"=", value, b"\n"].concat();
    let length = (rest.len()..).find(|length| length.to_string().len() + rest.len() == *length);
    [length.expect("some length fits").to_string().into_bytes(), rest].concat()
}

impl RawEntry {
    pub(in crate::image) fn new(type_flag: u8, path: impl AsRef<[u8]>) -> RawEntry {
        RawEntry { type_flag, path: path.as_ref().into(), mode: 0o755, ..RawEntry::default() }
    }

    /// The entry with its padding. What the dialect cannot express goes into PAX records.
    pub(in crate::image) fn encode(&self, dialect: TarDialect) -> Vec<u8> {
        let extension =
            |type_flag, content| RawEntry { content, ..RawEntry::new(type_flag, "ext") }.encode(dialect);
        let mut bytes = Vec::new();
        let mut records = Vec::new();
        let mut header = [0_u8; 512];
        let mut put = |offset: usize, field: &[u8]| header[offset..][..field.len()].copy_from_slice(field);
        let (prefix, name) = self.split_path(dialect);
        put(345, prefix);
        for (offset, text, key, flag) in
            [(0, name, "path", b'L'), (157, self.link_target.as_slice(), "linkpath", b'K')]
        {
            put(offset, &text[..text.len().min(100)]);
            match text.len() {
                ..=100 => {}
                _ if dialect == TarDialect::Gnu => bytes.extend(extension(flag, [text, b"\0"].concat())),
                _ => records.extend(pax_record(key, text)),
            }
        }
        for (offset, width, key, number) in [
            (100, 8, "", self.mode.into()),
            (108, 8, "uid", self.uid.into()),
            (116, 8, "gid", self.gid.into()),
            (124, 12, "size", self.stated_size.unwrap_or(self.content.len() as i64)),
            (136, 12, "mtime", self.mtime),
            (329, 8, "", self.device[0]),
            (337, 8, "", self.device[1]),
        ] {
            let digits = width - 1;
            let fits = (0..1_i64 << (3 * (width - 1))).contains(&number);
            if dialect == TarDialect::Gnu && (!fits || number % 2 == 1) {
                let mut field = i128::from(number).to_be_bytes()[16 - width..].to_vec();
                field[0] |= 0x80;
                put(offset, &field);
            } else if !fits {
                records.extend(pax_record(key, number.to_string().as_bytes()));
            } else if dialect == TarDialect::V7 {
                put(offset, format!("{number:digits$o} ").as_bytes());
            } else if number != 0 || dialect != TarDialect::Star {
                put(offset, format!("{number:0digits$o}").as_bytes());
            }
        }
        let is_unmarked =
            dialect == TarDialect::V7 && self.type_flag == if name.ends_with(b"/") { b'5' } else { b'0' };
        put(156, &[if is_unmarked { 0 } else { self.type_flag }]);
        match dialect {
            TarDialect::V7 => {}
            TarDialect::Gnu | TarDialect::OldGo => put(257, b"ustar  \0"),
            TarDialect::Ustar | TarDialect::Pax => put(257, b"ustar\x0000"),
            TarDialect::Star => [(257, b"ustar\x0000".as_slice()), (476, b"00000000001"), (508, b"tar\0")]
                .into_iter()
                .for_each(|(offset, field)| put(offset, field)),
        }
        put(148, b"        ");
        let value = |byte: &u8| {
            if dialect == TarDialect::Star { byte.cast_signed().into() } else { i64::from(*byte) }
        };
        let checksum = format!("{:06o}\0", header.iter().map(value).sum::<i64>().rem_euclid(1 << 18));
        header[148..155].copy_from_slice(checksum.as_bytes());
        records.extend(&self.records);
        if !records.is_empty() {
            bytes.extend(extension(b'x', records));
        }
        bytes.extend([&header, self.content.as_slice()].concat());
        bytes.resize(bytes.len().next_multiple_of(512), 0);
        bytes
    }

    /// The prefix and the name.
    fn split_path(&self, dialect: TarDialect) -> (&[u8], &[u8]) {
        let path = self.path.as_slice();
        let has_prefix = matches!(dialect, TarDialect::Ustar | TarDialect::Star)
            || dialect == TarDialect::OldGo && path.is_ascii();
        let is_split = |index: &usize| path[*index] == b'/' && *index <= 130 && path.len() - index <= 101;
        match (1..path.len().saturating_sub(1)).rfind(is_split) {
            Some(index) if has_prefix => (&path[..index], &path[index + 1..]),
            _ => (&[], path),
        }
    }
}
