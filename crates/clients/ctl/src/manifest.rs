//! Reads manifests from files, directories, URLs and standard input. Each document is parsed independently:
//! an invalid document yields an error with its number and line, and the others stay usable.

mod download;
pub(crate) mod merge;
pub(crate) mod private_dir;

use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_ctl_core::documents::resolve_document;
use xebec_files::text_file;
pub(crate) use xebec_kinds::manifest::parse_value;
use xebec_kinds::manifest::{DocumentPosition, ParsedManifest, is_manifest};
use xebec_kinds::resource::Resource;

use self::download::{Downloader, is_url};
use crate::output::warning;
use crate::session::Session;

/// An object of a manifest with its kind, or an error message.
pub(crate) type ManifestDocument = Result<(&'static Resource, Object), String>;

/// The options that select manifests.
#[derive(Args, Clone, Default)]
pub(crate) struct ManifestArgs {
    /// Manifest files, directories or URLs; - for standard input
    #[arg(short, long, value_name = "FILE", value_delimiter = ',')]
    pub(crate) filename: Vec<PathBuf>,
    /// Read directories recursively
    #[arg(short = 'R', long)]
    pub(crate) recursive: bool,
}

impl ManifestArgs {
    /// Returns whether no manifest is selected.
    pub(crate) fn is_empty(&self) -> bool {
        self.filename.is_empty()
    }
}

/// Reads all documents of all sources, in order. `-` is standard input.
pub(crate) async fn read_documents(session: &Session, files: &ManifestArgs) -> Result<Vec<ManifestDocument>> {
    let sources = &files.filename;
    if sources.is_empty() {
        bail!("specify manifests with -f: a file, a directory, a URL, or - for standard input");
    }
    let mut parsed = Vec::new();
    let mut downloader = Downloader::default();
    let mut add =
        |name: &str, bytes: Result<Vec<u8>>| match bytes.and_then(|bytes| Ok(text_file::decode(bytes)?)) {
            Ok(text) => {
                let documents = ParsedManifest::parse(name, &text);
                documents.warnings.iter().for_each(|text| warning(text));
                parsed.extend(documents.objects);
            }
            Err(error) => parsed.push(Err((DocumentPosition(name.to_owned()), format!("{error:#}")))),
        };
    for source in sources {
        let name = source.to_string_lossy();
        if is_url(&name) {
            add(&name, downloader.fetch(&name).await);
        } else if name == "-" {
            let mut bytes = Vec::new();
            std::io::stdin().read_to_end(&mut bytes).context("cannot read standard input")?;
            add("standard input", Ok(bytes));
        } else {
            for path in list_manifest_files(source, files.recursive)? {
                add(&path.display().to_string(), fs::read(&path).map_err(Into::into));
            }
        }
    }
    if parsed.is_empty() {
        bail!(
            "no objects found in {}",
            sources.iter().map(|s| s.display().to_string()).collect::<Vec<_>>().join(", ")
        );
    }
    let mut documents = Vec::new();
    for document in parsed {
        documents.push(resolve_document(session, document).await);
    }
    Ok(documents)
}

fn list_manifest_files(source: &Path, recursive: bool) -> Result<Vec<PathBuf>> {
    let kind = fs::metadata(source).with_context(|| format!("cannot read {}", source.display()))?;
    if !kind.is_dir() {
        return Ok(vec![source.to_owned()]);
    }
    let mut entries: Vec<PathBuf> = fs::read_dir(source)
        .and_then(|entries| entries.map(|entry| entry.map(|entry| entry.path())).collect())
        .with_context(|| format!("cannot read the directory {}", source.display()))?;
    entries.sort();
    let mut files = Vec::new();
    for path in entries {
        if path.is_dir() {
            if recursive {
                files.extend(list_manifest_files(&path, true)?);
            }
        } else if is_manifest(&path) {
            files.push(path);
        }
    }
    Ok(files)
}
