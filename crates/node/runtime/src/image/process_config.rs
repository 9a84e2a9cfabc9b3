//! The part of an image's config that a container starts with.
//!
//! It is sent to shims of other versions, so its fields may be added, but never changed.

use oci_spec::image::Config;
use serde::{Deserialize, Serialize};

/// The default settings of the container process, which a pod can override.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ProcessConfig {
    /// `user`, `uid`, `user:group` or `uid:gid`; empty is root.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub user: String,
    /// `KEY=value` each.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub env: Option<Vec<String>>,
    /// The entrypoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub entrypoint: Option<Vec<String>>,
    /// The default arguments.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cmd: Option<Vec<String>>,
    /// The working directory; empty is `/`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub working_dir: String,
    /// The stop signal. Empty for `SIGTERM`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub stop_signal: String,
    /// The paths of `VOLUME`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
}

impl From<&Config> for ProcessConfig {
    fn from(config: &Config) -> ProcessConfig {
        ProcessConfig {
            user: config.user().clone().unwrap_or_default(),
            env: config.env().clone(),
            entrypoint: config.entrypoint().clone(),
            cmd: config.cmd().clone(),
            working_dir: config.working_dir().clone().unwrap_or_default(),
            stop_signal: config.stop_signal().clone().unwrap_or_default(),
            volumes: config.volumes().clone().unwrap_or_default(),
        }
    }
}

impl From<ProcessConfig> for Config {
    fn from(process: ProcessConfig) -> Config {
        let non_empty = |text: String| (!text.is_empty()).then_some(text);
        let mut config = Config::default();
        config
            .set_user(non_empty(process.user))
            .set_env(process.env)
            .set_entrypoint(process.entrypoint)
            .set_cmd(process.cmd)
            .set_working_dir(non_empty(process.working_dir))
            .set_stop_signal(non_empty(process.stop_signal))
            .set_volumes(Some(process.volumes).filter(|paths| !paths.is_empty()));
        config
    }
}
