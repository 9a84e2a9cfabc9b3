//! Remembers the cluster's DNS domain, so that pods get it also while no master answers.

use std::path::Path;

use xebec_model::well_known::DEFAULT_CLUSTER_DOMAIN;

use super::pki::{NodePki, PKI_FOLDER};
use crate::error::AgentError;

const DOMAIN_FILE: &str = "cluster-domain";

/// Takes the domain that a master has sent.
pub(crate) fn record(pki: &NodePki, domain: &str) -> Result<(), AgentError> {
    if domain == read_file(&pki.path(DOMAIN_FILE)) {
        return Ok(());
    }
    pki.write(DOMAIN_FILE, domain.as_bytes())
}

pub(crate) fn read(data_dir: &Path) -> String {
    read_file(&data_dir.join(PKI_FOLDER).join(DOMAIN_FILE))
}

fn read_file(path: &Path) -> String {
    std::fs::read_to_string(path).unwrap_or_else(|_| DEFAULT_CLUSTER_DOMAIN.to_owned())
}
