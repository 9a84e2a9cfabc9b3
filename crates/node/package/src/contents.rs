//! Reads a `.deb` or a `.tar.gz` of `cargo xtask package` to its end, so that a damaged file is never installed.
//! The file's name means nothing.

#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::Path;

use anyhow::{Context as _, Result, ensure};
use digest_io::IoWrapper;
use flate2::read::GzDecoder;
use semver::Version;
use sha2::{Digest as _, Sha256};
use xebec_rpc::v1::PackageFormat;

pub(crate) const MAX_PACKAGE_BYTES: u64 = 512 << 20;
const MAX_UNPACKED_BYTES: u64 = 1 << 30;
const MAX_CONTROL_BYTES: u64 = 64 << 10;

/// What a package would install.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackageContents {
    /// Which hosts can install it.
    pub format: PackageFormat,
    /// The release.
    pub version: Version,
    /// `amd64` or `arm64`.
    pub architecture: String,
    /// Tells builds of one version apart.
    pub binary_sha256: String,
}

impl PackageContents {
    /// Reads the whole file.
    ///
    /// # Errors
    /// It cannot be read, is damaged, or is something else.
    pub fn read(path: &Path) -> Result<Self> {
        let found = path.metadata()?;
        ensure!(
            found.is_file() && found.len() <= MAX_PACKAGE_BYTES,
            "a package is a file of at most {} MiB",
            MAX_PACKAGE_BYTES >> 20
        );
        let mut file = BufReader::new(File::open(path)?);
        let contents =
            if file.fill_buf()?.starts_with(b"!<arch>") { read_deb(file) } else { read_archive(file) };
        contents.context("this is not a whole .deb or .tar.gz of Xebec")
    }
}

fn read_deb(file: impl Read) -> Result<PackageContents> {
    let mut members = ar::Archive::new(file);
    let mut control = String::new();
    let mut binary_sha256 = None;
    while let Some(member) = members.next_entry().transpose()? {
        match member.header().identifier() {
            b"control.tar.gz" => {
                control =
                    read_file(member, "control", |text| io::read_to_string(text.take(MAX_CONTROL_BYTES)))?
                        .value
            }
            b"data.tar.gz" => binary_sha256 = Some(read_file(member, "usr/bin/xebec", sha256)?.value),
            _ => {}
        }
    }
    let field = |name: &str| {
        let value = control.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
        value.with_context(|| format!("it has no field {name}"))
    };
    Ok(PackageContents {
        format: PackageFormat::Deb,
        binary_sha256: binary_sha256.context("it has no data.tar.gz")?,
        version: field("Version")?.replace('~', "-").parse()?,
        architecture: field("Architecture")?.to_owned(),
    })
}

fn read_archive(file: impl Read) -> Result<PackageContents> {
    let FoundFile { folder, value: binary_sha256 } = read_file(file, "usr/local/bin/xebec", sha256)?;
    let name = folder.strip_prefix("xebec-").and_then(|rest| rest.split_once("-linux-"));
    let (version, architecture) = name.context("its folder is not xebec-VERSION-linux-ARCHITECTURE")?;
    Ok(PackageContents {
        format: PackageFormat::Archive,
        version: version.parse()?,
        architecture: architecture.to_owned(),
        binary_sha256,
    })
}

struct FoundFile {
    /// The name of the archive's top folder.
    folder: String,
    /// What the caller's function has made of the content.
    value: String,
}

/// Reads one file below the top folder of a `.tar.gz`.
fn read_file(
    packed: impl Read,
    path: &str,
    read: fn(&mut dyn Read) -> io::Result<String>,
) -> Result<FoundFile> {
    let mut archive = tar::Archive::new(GzDecoder::new(packed).take(MAX_UNPACKED_BYTES));
    let mut found = None;
    // Raw, so that no long name is kept in memory. Ours are short.
    for entry in archive.entries()?.raw(true) {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if let Some((folder, _)) = name.split_once('/').filter(|(_, below)| *below == path) {
            found = Some(FoundFile { folder: folder.to_owned(), value: read(&mut entry)? });
        }
    }
    // The checksum comes last.
    io::copy(&mut archive.into_inner(), &mut io::sink())?;
    found.with_context(|| format!("it has no file {path}"))
}

pub(crate) fn sha256(content: &mut dyn Read) -> io::Result<String> {
    let mut hash = IoWrapper(Sha256::new());
    io::copy(content, &mut hash)?;
    Ok(hex::encode(hash.0.finalize()))
}
