//! The passphrase in a file, however an editor has saved it.
//!
//! The file is read as restic reads it, since both open the same repository: a byte-order mark selects the encoding, and
//! the text keeps its inner line endings. A file that is no text is a key of random bytes, and counts as it is.

use xebec_files::text_file;

const BYTE_ORDER_MARK: &str = "\u{feff}";

/// The passphrase with which a new backup is written. It lacks the final line breaks, so that it can also be typed.
pub fn decode_passphrase(saved: &[u8]) -> Vec<u8> {
    let is_text = text_file::decode(saved.to_vec()).is_ok();
    without_line_breaks(if is_text { text_file::to_utf8(saved) } else { saved.to_vec() })
}

/// The passphrases with which a backup may have been written by someone who had these words, the likeliest first.
///
/// Releases up to 0.4.0 took a file's bytes without decoding them. So their backups need the mark and the encoding of
/// that file, which the user may have lost or saved again since.
pub(crate) fn list_forms(saved: &[u8]) -> Vec<Vec<u8>> {
    let mut forms = vec![decode_passphrase(saved), saved.to_vec()];
    if let Ok(text) = text_file::decode(saved.to_vec()) {
        let words = text.trim_end_matches('\n');
        let for_windows = words.replace('\n', "\r\n");
        // restic drops the spaces too, such as the one that `echo words > file` leaves on Windows.
        forms.extend([words, &for_windows, words.trim()].map(Vec::from));
        for (words, ending) in
            [(for_windows.as_str(), "\r\n"), (&for_windows, ""), (words, "\n"), (words, "")]
        {
            let marked = format!("{BYTE_ORDER_MARK}{words}{ending}");
            let utf16 = |unit: fn(u16) -> [u8; 2]| Vec::from_iter(marked.encode_utf16().flat_map(unit));
            forms.extend([marked.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]);
        }
        // For restic, the end-of-file mark of DOS editors is a part of the passphrase.
        forms.extend(["\u{1a}", "\r\n\u{1a}"].map(|ending| format!("{for_windows}{ending}").into_bytes()));
    }
    // Each form costs the derivation of a key.
    let mut distinct = Vec::new();
    for form in forms.into_iter().map(without_line_breaks) {
        if !distinct.contains(&form) {
            distinct.push(form);
        }
    }
    distinct
}

fn without_line_breaks(mut bytes: Vec<u8>) -> Vec<u8> {
    while bytes.pop_if(|byte| matches!(byte, b'\n' | b'\r')).is_some() {}
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One text, as editors and shells save it.
    fn saved_files(words: &str) -> Vec<Vec<u8>> {
        let mut files = Vec::new();
        for ending in ["", "\n", "\r\n"] {
            let plain = format!("{words}{ending}");
            let marked = format!("\u{feff}{plain}");
            files.push(marked.encode_utf16().flat_map(u16::to_le_bytes).collect());
            files.push(marked.encode_utf16().flat_map(u16::to_be_bytes).collect());
            files.extend([plain.into_bytes(), marked.into_bytes()]);
        }
        files
    }

    #[test]
    fn each_way_to_save_the_words_gives_the_same_passphrase() {
        // The last byte of the third is that of a line feed in UTF-16.
        for words in ["three masts", " größer 🎉 ", "上", "two\r\nlines"] {
            for file in saved_files(words) {
                assert_eq!(decode_passphrase(&file), words.as_bytes(), "{file:x?}");
            }
        }
    }

    #[test]
    fn a_key_of_random_bytes_counts_as_it_is() {
        for key in [b"\x80\r\n\x01".as_slice(), b"\xef\xbb\xbf\xff", b"\xff\xfe\x00\xd8", b"a\0b\0"] {
            assert_eq!(decode_passphrase(key), key);
            assert_eq!(list_forms(key), [key]);
        }
    }

    #[test]
    fn any_file_with_the_words_opens_what_was_written_with_the_bytes_of_another() {
        let files = saved_files("größer 上");
        for (earlier, later) in
            files.iter().flat_map(|earlier| files.iter().map(move |later| (earlier, later)))
        {
            let forms = list_forms(later);
            assert!(forms.contains(&without_line_breaks(earlier.clone())), "{earlier:x?} {later:x?}");
            assert!(forms.len() <= 10, "{forms:x?}");
        }
    }

    #[test]
    fn the_words_open_what_a_file_with_an_end_of_file_mark_has_written() {
        assert!(list_forms(b"masts").contains(&decode_passphrase(b"masts\r\n\x1a")));
    }

    #[test]
    fn lines_open_with_either_ending() {
        assert!(list_forms(b"a\nb\n").contains(&b"a\r\nb".to_vec()));
        assert!(list_forms(b"a\r\nb\r\n").contains(&b"a\nb".to_vec()));
    }
}
