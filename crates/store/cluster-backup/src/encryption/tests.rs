//! Backup files that are intact, damaged, forged or newer.

use std::io::Cursor;

use ring::digest::digest;

use super::*;
use crate::archive::BackupContent;
use crate::archive::tests::{archive, encoded, encoded_again};

const PASSPHRASE: &[u8] = b"three masts";

fn encrypt(archive: BackupContent) -> Vec<u8> {
    encrypt_with(archive, PASSPHRASE)
}

fn encrypt_with(archive: BackupContent, passphrase: &[u8]) -> Vec<u8> {
    let mut file = Vec::new();
    let mut writer = BackupWriter::new(&mut file, passphrase).expect("a key");
    archive.encode().try_for_each(|chunk| writer.add(&chunk)).expect("written");
    let written = writer.finish().expect("written");
    assert_eq!((written.bytes, written.sha256), (file.len() as u64, hex::encode(digest(&SHA256, &file))));
    file
}

fn decrypt(file: &[u8]) -> Result<VerifiedArchive, BackupError> {
    BackupFile::verify(Cursor::new(file))?.decrypt(PASSPHRASE)
}

/// Changes a file, and corrects its hash.
fn forge(file: &[u8], change: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut content = file[..file.len() - SHA256_OUTPUT_LEN].to_vec();
    change(&mut content);
    [&content, digest(&SHA256, &content).as_ref()].concat()
}

#[test]
fn archives_round_trip_at_the_end_of_a_segment() {
    let overhead = encoded(archive(SEGMENT_BYTES)).len() - SEGMENT_BYTES;
    for size in [SEGMENT_BYTES - 1, SEGMENT_BYTES, SEGMENT_BYTES + 1].map(|total| total - overhead) {
        let file = encrypt(archive(size));
        assert!(!String::from_utf8_lossy(&file).contains("password"));
        assert_eq!(encoded_again(decrypt(&file).expect("valid")), encoded(archive(size)));
    }
}

#[test]
fn every_cut_and_every_changed_byte_is_reported_as_damage() {
    let file = encrypt(archive(5));
    for position in 0..file.len() {
        let mut changed = file.clone();
        changed[position] ^= 2;
        for bad in [&changed, &file[..position]] {
            match decrypt(bad).err() {
                Some(BackupError::NotABackup) if position < MAGIC.len() => {}
                Some(BackupError::Damaged(_)) => {}
                other => panic!("byte {position}: {other:?}"),
            }
        }
    }
}

#[test]
fn a_correct_hash_does_not_hide_dropped_or_swapped_segments() {
    let file = encrypt(archive(3 * SEGMENT_BYTES));
    let sealed_bytes = SEGMENT_BYTES + TAG_BYTES;
    let start = |segment: usize| HEADER_BYTES + segment * sealed_bytes;
    for forged in [
        forge(&file, |content| content.truncate(start(2))),
        forge(&file, |content| content[start(1)..start(3)].rotate_left(sealed_bytes)),
    ] {
        let error = decrypt(&forged).err().expect("refused").to_string();
        assert!(error.contains("segment 1 is not authentic"), "{error}");
    }
}

#[test]
fn newer_format_is_not_reported_as_damage() {
    let newer = forge(&encrypt(archive(5)), |content| content[MAGIC.len() + 3] += 1);
    assert!(matches!(decrypt(&newer), Err(BackupError::Newer)));
}

#[test]
fn a_backup_whose_passphrase_has_a_byte_order_mark_opens_with_that_file_and_with_the_words() {
    let marked = "\u{feff}three masts\r\n";
    let utf16 = Vec::from_iter(marked.encode_utf16().flat_map(u16::to_le_bytes));
    // As release 0.4.0 read these files.
    for (saved, passphrase) in [(marked.as_bytes(), marked.trim_end().as_bytes()), (&utf16, &utf16)] {
        let mut file = BackupFile::verify(Cursor::new(encrypt_with(archive(5), passphrase))).expect("intact");
        for given in [saved, PASSPHRASE] {
            assert_eq!(encoded_again(file.decrypt(given).expect("opened")), encoded(archive(5)));
        }
    }
}

#[test]
fn other_words_open_nothing() {
    let mut file = BackupFile::verify(Cursor::new(encrypt(archive(5)))).expect("intact");
    assert!(matches!(file.decrypt(b"two masts"), Err(BackupError::WrongPassphrase)));
}
