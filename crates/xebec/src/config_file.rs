//! Reads configuration files, and supplies the values of their variables.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow};
use xebec_files::text_file;

use crate::process::environment_variable;

/// The configuration of the package's `xebec.service`.
pub(crate) const UP_CONFIG: &str = "/etc/xebec/xebec.toml";
/// The configuration of `xebec-master.service`.
pub(crate) const MASTER_CONFIG: &str = "/etc/xebec/master.toml";
/// The configuration of `xebec-node.service`.
pub(crate) const NODE_CONFIG: &str = "/etc/xebec/node.toml";

/// The variable that stands for the host's address, unless the environment sets it.
pub(crate) const HOST_ADDRESS: &str = "HOST_ADDRESS";

/// Parses and validates a configuration, given the values of its variables.
pub(crate) type ConfigParser<T> = fn(&str, &dyn Fn(&str) -> Option<String>) -> Result<T, String>;

/// The text of a configuration file.
pub(crate) struct ConfigFile {
    pub(crate) path: PathBuf,
    pub(crate) text: String,
}

impl ConfigFile {
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let text = std::fs::read(path).and_then(text_file::decode);
        Ok(Self { path: path.to_owned(), text: text.with_context(|| path.display().to_string())? })
    }

    /// Parses the file with the host's current address.
    pub(crate) fn parse<T>(&self, parser: ConfigParser<T>) -> Result<T> {
        self.parse_at(crate::host_address::current_address(), parser)
    }

    pub(crate) fn parse_at<T>(&self, address: IpAddr, parser: ConfigParser<T>) -> Result<T> {
        let lookup = |name: &str| {
            environment_variable(name).or_else(|| (name == HOST_ADDRESS).then(|| address.to_string()))
        };
        // Before a port, an IPv6 address needs brackets.
        let text = match lookup(HOST_ADDRESS).is_some_and(|address| address.contains(':')) {
            true => &self.text.replace("${HOST_ADDRESS}:", "[${HOST_ADDRESS}]:"),
            false => &self.text,
        };
        parser(text, &lookup).map_err(|message| anyhow!("{}: {message}", self.path.display()))
    }

    /// Whether another address of the host gives another configuration.
    pub(crate) fn depends_on_host_address<T: PartialEq>(&self, parser: ConfigParser<T>) -> Result<bool> {
        Ok(self.parse_at([192, 0, 2, 1].into(), parser)? != self.parse_at([192, 0, 2, 2].into(), parser)?)
    }
}

#[cfg(test)]
mod tests {
    use xebec_agent::AgentConfig;

    use super::*;

    fn node_text(address: &str) -> String {
        format!("name = 'n'\r\ndata_dir = 'd'\r\nmasters = ['m:1']\r\naddress = {address}\r\n")
    }

    #[test]
    fn host_address_counts_in_values_but_not_in_comments() {
        let depends = |address| {
            let file = ConfigFile { path: "node.toml".into(), text: node_text(address) };
            file.depends_on_host_address(AgentConfig::parse).expect("the file is valid")
        };
        assert!(depends("'${HOST_ADDRESS}'"));
        assert!(!depends("'10.0.0.1' # or ${HOST_ADDRESS}"));
    }

    /// Takes the keys of each table from the error for an unknown one, so that a new key cannot be forgotten.
    fn assert_shows_every_key<T: std::fmt::Debug>(template: &str, parser: ConfigParser<T>, tables: &[&str]) {
        let parse = |text| ConfigFile { path: "template".into(), text }.parse(parser);
        let keys = template.lines().filter(|line| !line.starts_with("# "));
        let uncommented: String = keys.flat_map(|line| [line.trim_start_matches('#'), "\n"]).collect();
        parse(uncommented.clone()).expect("the commented keys are valid");
        let words: Vec<&str> = uncommented.split([' ', '.', '[', ']', '\n']).collect();
        for table in tables {
            let error = parse(format!("{table}unknown = 1")).expect_err("the key is unknown").to_string();
            let (_, expected) = error.split_once("expected").expect("the error lists the keys");
            for key in expected.split('`').skip(1).step_by(2) {
                assert!(words.contains(&key), "the template lacks {table}{key}");
            }
        }
    }

    #[test]
    fn packaged_files_show_every_key() {
        let cluster_tables = ["", "oidc.", "token_webhook.", "audit.", "cluster.", "cluster.pod_security."];
        let node_tables = ["", "container_logs.", "eviction.", "kubelet.", "network.", "system_reserved."];
        let up = include_str!("../../../packaging/config/xebec.toml");
        let master = include_str!("../../../packaging/config/master.toml");
        let node = include_str!("../../../packaging/config/node.toml");
        assert_shows_every_key(up, crate::up::UpConfig::parse, &cluster_tables);
        assert_shows_every_key(master, xebec_master::MasterConfig::parse, &cluster_tables);
        assert_shows_every_key(node, AgentConfig::parse, &node_tables);
        let optional_keys = node.find("# A folder of image").expect("the first optional key");
        assert!(up.ends_with(&node[optional_keys..]), "[node] differs from node.toml");
    }

    #[test]
    fn common_text_encodings_are_accepted() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("config.toml");
        let text =
            "name = \"n1\"\ndata_dir = \"/data\"\naddress = \"10.0.0.1\"\nmasters = [\"10.0.0.2:6443\"]\n";
        let load = |bytes: Vec<u8>| {
            std::fs::write(&path, bytes).expect("written");
            ConfigFile::read(&path)
                .and_then(|file| file.parse(AgentConfig::parse))
                .map_err(|error| format!("{error:#}").replace(&path.display().to_string(), "config.toml"))
        };
        let clean = load(text.into()).expect("a valid configuration");
        let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [
            windows.into_bytes(),
            utf16,
            text.replace('\n', "\r").into_bytes(),
            format!("{text} \t\n").into(),
        ] {
            assert_eq!(load(bytes), Ok(clean.clone()));
        }
        let quotes = text.replacen("\"n1\"", "“n1”", 1);
        let output = load(quotes.into()).expect_err("typographic quotes");
        assert!(output.starts_with("config.toml: line 1 (name = “n1”): "), "{output}");
        assert!(output.ends_with("it has a typographic quote “ (U+201C): write \""), "{output}");
        let output = load([b"# Gr\xfc\xdfe\n", text.as_bytes()].concat()).expect_err("a code page");
        assert!(
            output.starts_with("config.toml: line 1 is not UTF-8 (byte 0xfc): save the file as UTF-8"),
            "{output}"
        );
    }
}
