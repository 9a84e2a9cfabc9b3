//! `api-versions`: lists the API groups and versions of the server.

use std::collections::BTreeSet;

use anyhow::Result;
use xebec_rpc::v1::ResourceInfo;

use crate::output::Output;
use crate::session::Session;

/// Prints each group and version once.
pub(crate) async fn run(session: &Session, out: &mut Output) -> Result<()> {
    let kinds = session.client.discover().await?.resources;
    Ok(out.lines(kinds.iter().map(api_version).collect::<BTreeSet<_>>())?)
}

/// The `apiVersion` of a kind's objects.
pub(super) fn api_version(kind: &ResourceInfo) -> String {
    if kind.group.is_empty() { kind.version.clone() } else { format!("{}/{}", kind.group, kind.version) }
}
