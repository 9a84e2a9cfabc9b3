//! Generates the layers of an image from a seed. They draw on a few names, so that entries often replace, hide
//! and imply each other.
//!
//! Four oddities of containerd are left out on purpose, since Xebec does not copy them:
//!
//! - A file that replaces a folder of its own layer gets the folder's time.
//! - A folder whose entry follows its files keeps the extended attributes that it has in the layers below.
//! - A new implied folder takes its group from an implied parent with the setgid bit.
//! - In the lowest layer, an opaque marker removes the implied folders before it.

use std::io::Write as _;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::raw_tar::TarDialect::{Gnu, OldGo, Pax, Star, Ustar, V7};
use super::raw_tar::{RawEntry, pax_record};

pub(super) struct GeneratedLayer {
    pub(super) tar: Vec<u8>,
    pub(super) blob: Vec<u8>,
    /// The end of the media type.
    pub(super) compression: &'static str,
}

pub(super) fn generate_image(seed: u64) -> Vec<GeneratedLayer> {
    let mut random = StdRng::seed_from_u64(seed);
    let count = random.random_range(1..=4);
    let folders_have_xattrs = random.random();
    let mut generator = LayerGenerator { random, folders_have_xattrs, entries: Vec::new() };
    (0..count).map(|level| generator.layer(level == 0)).collect()
}

struct LayerGenerator {
    random: StdRng,
    folders_have_xattrs: bool,
    /// Those of the current layer.
    entries: Vec<RawEntry>,
}

impl LayerGenerator {
    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices.choose(&mut self.random).expect("there is a choice").clone()
    }

    fn layer(&mut self, is_lowest: bool) -> GeneratedLayer {
        for _ in 0..self.random.random_range(1..20) {
            self.add_entries(is_lowest);
        }
        let entries = std::mem::take(&mut self.entries);
        let mut tar = Vec::new();
        for entry in &entries {
            tar.extend(entry.encode(self.pick(&[V7, Ustar, Star, Gnu, OldGo, Pax])));
        }
        let padding = entries.last().map_or(0, |entry| entry.content.len().wrapping_neg() % 512);
        match self.random.random_range(0..6) {
            0 => tar.truncate(tar.len() - padding),
            1 => tar.truncate(tar.len() - padding / 2),
            2 => tar.extend([[0; 512], [0; 512], [b'x'; 512]].concat()),
            blocks => tar.resize(tar.len() + 512 * (blocks - 3), 0),
        }
        let gzip = |part: &[u8]| {
            let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
            encoder.write_all(part).and_then(|()| encoder.finish()).expect("compresses")
        };
        let zstd = |part: &[u8]| zstd::encode_all(part, 1).expect("compresses");
        let (first, second) = tar.split_at(tar.len() / 2);
        let skippable_frame = b"\x50\x2a\x4d\x18\x01\0\0\0x".to_vec();
        let (blob, compression) = match self.random.random_range(0..3) {
            0 => ([gzip(first), gzip(second)].concat(), "+gzip"),
            1 => ([skippable_frame, zstd(first), zstd(second)].concat(), "+zstd"),
            _ => (tar.clone(), ""),
        };
        GeneratedLayer { tar, blob, compression }
    }

    /// Up to three levels, each with a slash after it.
    fn folder(&mut self) -> Vec<u8> {
        let long = format!("{}/", "long".repeat(15));
        let names: Vec<&str> = (0..self.random.random_range(0..=3))
            .map(|_| self.pick(&["a/", "a/", "b/", "ü/", &long]))
            .collect();
        names.concat().into()
    }

    fn file_name(&mut self) -> Vec<u8> {
        self.pick(&[b"f".as_slice(), b"g", b"h h", b"line\nfeed", b"latin\xe4", &[b'n'; 100], &[b'n'; 200]])
            .into()
    }

    fn add_entries(&mut self, is_lowest: bool) {
        let folder = self.folder();
        let name = self.file_name();
        let start = self.pick(&["", "", "./", "/", "x/../", "../"]).as_bytes();
        let path = |name: &[u8]| [start, &folder, name].concat();
        let is_b_unused = !self.entries.iter().any(|entry| entry.path.windows(2).any(|part| part == b"b/"));
        let entry = match self.random.random_range(0..22) {
            0..6 => self.entry(b'5', path(b"./")),
            6..10 => {
                let length = self.pick(&[0, 1, 511, 512, 513, 3000]);
                let mut file = RawEntry { content: self.bytes(length), ..self.entry(b'0', path(&name)) };
                if self.random.random_ratio(1, 4) {
                    file.stated_size = Some(0);
                    file.records.extend(pax_record("size", length.to_string().as_bytes()));
                }
                file
            }
            10 | 11 => self.sparse_file(path(&name)),
            12 => RawEntry {
                link_target: [self.folder(), self.file_name()].concat(),
                ..self.entry(b'2', path(&name))
            },
            13 if is_b_unused => {
                let link_target = self.pick(&["a", "/a", "../ü", "a/a"]).into();
                RawEntry { link_target, ..self.entry(b'2', path(b"b")) }
            }
            14 | 15 => {
                let is_linkable = |entry: &&RawEntry| b"0123".contains(&entry.type_flag) && entry.mode != 0;
                let Some(target) = self.entries.iter().rfind(is_linkable) else { return };
                RawEntry { link_target: target.path.clone(), ..self.entry(b'1', path(b"hard")) }
            }
            16 => {
                let type_flag = self.pick(b"346");
                RawEntry { device: [60, self.pick(&[1, 70_000])], ..self.entry(type_flag, path(&name)) }
            }
            17 | 18 => {
                RawEntry { mode: 0, ..RawEntry::new(b'0', path(&[b".wh.", name.as_slice()].concat())) }
            }
            19 if is_b_unused => RawEntry { mode: 0, ..RawEntry::new(b'0', path(b".wh.b")) },
            20 if !is_lowest || self.entries.is_empty() => {
                self.entries.push(RawEntry::new(b'0', path(b".wh..wh..opq")));
                self.entry(b'0', path(&name))
            }
            _ => RawEntry { content: pax_record("uid", b"7"), ..RawEntry::new(b'g', "global/header") },
        };
        self.entries.push(entry);
    }

    fn entry(&mut self, type_flag: u8, path: Vec<u8>) -> RawEntry {
        let mut entry = RawEntry::new(type_flag, path);
        entry.mode = self.pick(&[0o755, 0o700, 0o644, 0o1777, 0o2775, 0o4755, 0o100_600]);
        entry.uid = self.pick(&[0, 0, 1000, 65_533, 3_000_000]);
        entry.gid = if entry.mode == 0o2775 { 0 } else { self.pick(&[0, 33, 2_000_000_000]) };
        entry.mtime = self.pick(&[0, 1, 1_500_000_000, -5, 9_000_000_001, 10_000_000_000]);
        if self.random.random_ratio(1, 4) {
            let time = self.pick(&["1600000000.5", "12.1234567891", "-0.5", "7."]);
            entry.records.extend(pax_record("mtime", time.as_bytes()));
        }
        if type_flag != b'0' && self.random.random_ratio(1, 4) {
            entry.stated_size = Some(4096);
        }
        let capability = [b"\x01\0\0\x02\x0a".as_slice(), &[0; 15]].concat();
        let note = self.pick(&[b"".as_slice(), b"a=b\n9 c=d\n", b"\0\xff"]);
        let xattr = match type_flag {
            b'5' if self.folders_have_xattrs => Some(("user.note", note)),
            b'5' => Some(("trusted.overlay.opaque", b"y".as_slice())),
            _ => self.pick(&[
                None,
                Some(("user.note", note)),
                Some(("security.capability", capability.as_slice())),
                Some(("trusted.note", note)),
                Some(("com.apple.quarantine", note)),
            ]),
        };
        entry.records.extend(
            xattr.into_iter().flat_map(|(key, value)| pax_record(&format!("SCHILY.xattr.{key}"), value)),
        );
        entry
    }

    fn bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.random.random()).collect()
    }

    /// In one of the three formats with PAX records.
    fn sparse_file(&mut self, path: Vec<u8>) -> RawEntry {
        let count = self.pick(&[1, 3, 100]);
        let numbers: Vec<String> =
            (0..count).flat_map(|index| [index * 700 + 1, 10]).map(|n| n.to_string()).collect();
        let mut entry = RawEntry { content: self.bytes(count * 10), ..self.entry(b'0', path) };
        let mut add = |key: &str, value: &str| {
            entry.records.extend(pax_record(&format!("GNU.sparse.{key}"), value.as_bytes()))
        };
        let version = self.pick(&["0.0", "0.1", "1.0"]);
        let size = (count * 700).to_string();
        if version == "1.0" {
            [("major", "1"), ("minor", "0"), ("realsize", &size)]
                .into_iter()
                .for_each(|(key, value)| add(key, value));
            let mut map = format!("{count}\n{}\n", numbers.join("\n")).into_bytes();
            map.resize(map.len().next_multiple_of(512), 0);
            entry.content.splice(..0, map);
            return entry;
        }
        add("size", &size);
        add("numblocks", &count.to_string());
        match version {
            "0.1" => add("map", &numbers.join(",")),
            _ => {
                ["offset", "numbytes"].iter().cycle().zip(&numbers).for_each(|(key, number)| add(key, number))
            }
        }
        entry
    }
}
