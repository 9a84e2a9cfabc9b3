//! `create configmap` and the data of `create secret generic`: keys and values from arguments, files and env
//! files.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context as _, Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_files::text_file;
use xebec_model::config_map;

use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;

#[derive(Args)]
pub(crate) struct DataArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// A key and its value
    #[arg(long, value_name = "KEY=VALUE")]
    pub(crate) from_literal: Vec<String>,
    /// A file or a directory of files; the key defaults to the file name
    #[arg(long, value_name = "[KEY=]FILE")]
    pub(crate) from_file: Vec<String>,
    /// A file of KEY=VALUE lines, such as .env
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from_literal", "from_file"])]
    pub(crate) from_env_file: Vec<PathBuf>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the ConfigMap. Values that are not UTF-8 are stored in `binaryData`.
pub(super) fn build_config_map(args: &DataArgs) -> Result<Object> {
    let mut object = new_object("v1", "ConfigMap", &args.name);
    for (key, value) in read_entries(args)? {
        match String::from_utf8(value) {
            Ok(text) => config_map::DATA.insert(&mut object, &key, text),
            Err(error) => config_map::BINARY_DATA.insert(&mut object, &key, error.as_bytes()),
        }
    }
    Ok(object)
}

/// Reads all keys and values, in the order of the arguments.
pub(super) fn read_entries(args: &DataArgs) -> Result<Vec<(String, Vec<u8>)>> {
    let mut data: Vec<(String, Vec<u8>)> = Vec::new();
    let mut seen_keys = BTreeSet::new();
    let mut add = |key: &str, value: Vec<u8>| -> Result<()> {
        if !seen_keys.insert(key.to_owned()) {
            bail!("the key {key:?} is given twice");
        }
        data.push((key.to_owned(), value));
        Ok(())
    };
    for literal in &args.from_literal {
        let pair = literal.split_once('=').filter(|(key, _)| !key.is_empty());
        let (key, value) = pair.ok_or_else(|| anyhow!("--from-literal {literal:?}: expected KEY=VALUE"))?;
        add(key, value.as_bytes().to_vec())?;
    }
    for argument in &args.from_file {
        for (key, path) in files_of_argument(argument)? {
            let value = std::fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
            add(&key, value)?;
        }
    }
    for path in &args.from_env_file {
        let text = std::fs::read(path).and_then(text_file::decode);
        let text = text.with_context(|| format!("cannot read {}", path.display()))?;
        for (key, value) in parse_env_lines(&text).with_context(|| path.display().to_string())? {
            add(key, value.as_bytes().to_vec())?;
        }
    }
    Ok(data)
}

/// Parses `KEY=VALUE` lines. Empty lines and lines that start with `#` are skipped.
fn parse_env_lines(text: &str) -> Result<Vec<(&str, &str)>> {
    let mut pairs = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let pair = line.split_once('=').filter(|(key, _)| !key.is_empty());
        pairs.push(pair.ok_or_else(|| anyhow!("line {}: expected KEY=VALUE", index + 1))?);
    }
    Ok(pairs)
}

/// The keys and files of one `--from-file` argument. A directory stands for its files.
fn files_of_argument(argument: &str) -> Result<Vec<(String, PathBuf)>> {
    if let Some((key, path)) = argument.split_once('=') {
        return Ok(vec![(key.to_owned(), PathBuf::from(path))]);
    }
    let path = PathBuf::from(argument);
    let key = |path: &PathBuf| {
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        name.ok_or_else(|| anyhow!("--from-file {argument:?}: the path has no file name: use KEY=FILE"))
    };
    if !path.is_dir() {
        return Ok(vec![(key(&path)?, path)]);
    }
    let entries =
        std::fs::read_dir(&path).with_context(|| format!("cannot read the directory {argument}"))?;
    let mut files = Vec::new();
    for entry in entries {
        let path = entry?.path();
        if path.is_file() {
            files.push((key(&path)?, path));
        }
    }
    files.sort();
    Ok(files)
}
