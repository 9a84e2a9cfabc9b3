//! The passphrase of a backup, from a file or from the terminal. Never from an argument, which other users
//! of the host can read.

use std::fs::File;
use std::io::{self, BufRead, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;
use xebec_cluster_backup::decode_passphrase;

use crate::output::Output;
use crate::output::terminal::RawMode;

const MAX_PASSPHRASE_BYTES: usize = 4096;
const EMPTY: &str = "the passphrase is empty: a backup has the cluster's keys and needs one";
const CTRL_C: u8 = 0x03;
const CTRL_D: u8 = 0x04;
const CTRL_U: u8 = 0x15;
const BACKSPACE: u8 = 0x08;
const DELETE: u8 = 0x7f;

#[derive(Args)]
pub(crate) struct PassphraseArgs {
    /// Read the passphrase from this file instead of asking for it
    #[arg(long, value_name = "FILE", global = true)]
    passphrase_file: Option<PathBuf>,
}

impl PassphraseArgs {
    /// The passphrase of an existing backup. It is not decoded, because the backup may need the file's very bytes.
    pub(super) fn read(&self, out: &mut Output) -> Result<Vec<u8>> {
        match &self.passphrase_file {
            Some(path) => read_file(path).with_context(|| format!("--passphrase-file {}", path.display())),
            None => prompt("Passphrase: ", out),
        }
    }

    /// The passphrase of a new backup. Asks twice, because a typo would make the backup useless.
    pub(crate) fn read_confirmed(&self, out: &mut Output) -> Result<Vec<u8>> {
        let passphrase = self.read(out)?;
        if self.passphrase_file.is_none() && prompt("Repeat it: ", out)? != passphrase {
            bail!("the passphrases differ: try again");
        }
        decode(&passphrase)
    }
}

fn read_file(path: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_PASSPHRASE_BYTES as u64 + 1).read_to_end(&mut bytes)?;
    validate(bytes)
}

fn validate(passphrase: Vec<u8>) -> Result<Vec<u8>> {
    ensure!(
        passphrase.len() <= MAX_PASSPHRASE_BYTES,
        "the passphrase is too long: use at most {MAX_PASSPHRASE_BYTES} bytes"
    );
    ensure!(passphrase.iter().any(|byte| !matches!(byte, b'\n' | b'\r')), EMPTY);
    Ok(passphrase)
}

/// A file may have nothing but a byte-order mark.
fn decode(saved: &[u8]) -> Result<Vec<u8>> {
    Some(decode_passphrase(saved)).filter(|passphrase| !passphrase.is_empty()).context(EMPTY)
}

fn prompt(question: &str, out: &mut Output) -> Result<Vec<u8>> {
    // In raw mode Ctrl-C is a key. As a signal it would leave the terminal without its echo.
    let _raw_mode = RawMode::enter()
        .context("there is no terminal to ask for the passphrase: use --passphrase-file FILE")?;
    out.write_error_bytes(question.as_bytes())?;
    let line = read_line(io::stdin().lock());
    out.write_error_bytes(b"\r\n")?;
    validate(line?)
}

fn read_line(keys: impl BufRead) -> Result<Vec<u8>> {
    let is_continuation = |byte: u8| byte & 0xc0 == 0x80;
    let mut line = Vec::new();
    for key in keys.bytes() {
        match key? {
            b'\r' | b'\n' => return Ok(line),
            CTRL_C | CTRL_D => break,
            CTRL_U => line.clear(),
            BACKSPACE | DELETE => while line.pop().is_some_and(is_continuation) {},
            _ if line.len() > MAX_PASSPHRASE_BYTES => {}
            byte => line.push(byte),
        }
    }
    bail!("canceled")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_line_can_be_edited_and_canceled() {
        assert_eq!(read_line("oops\x15maß\x7fst\rrest".as_bytes()).expect("a line"), b"mast");
        assert!(read_line(b"mast\x03\r".as_slice()).is_err());
    }

    #[test]
    fn passphrase_is_bounded_and_loses_only_its_mark_and_its_line_break() {
        assert_eq!(decode("\u{feff} three masts \r\n".as_bytes()).expect("valid"), b" three masts ");
        assert!(decode("\u{feff}\r\n".as_bytes()).is_err());
        assert!(validate(b"\n".into()).is_err());
        assert!(validate(vec![b'x'; MAX_PASSPHRASE_BYTES + 1]).is_err());
    }
}
