//! `apply --server-side`: the server merges the manifest and tracks who owns its fields.

use anyhow::{Result, bail};
use clap::Args;
use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_client::ClientSettings;
use xebec_history::without_server_fields;
use xebec_kinds::resource::Resource;
use xebec_model::managed_fields_entry::MANAGER;
use xebec_model::object::metadata::{ANNOTATIONS, MANAGED_FIELDS};

use crate::cli::dry_run::DryRunArgs;
use crate::manifest::merge;
use crate::session::Session;
use crate::session::connection::FIELD_MANAGER as CLIENT_SIDE_MANAGER;
use crate::session::update::retry_on_conflict;

/// The default manager is kubectl's, so that both tools can apply the same objects.
const SERVER_SIDE_MANAGER: &str = "kubectl";

/// Options of `apply --server-side`.
#[derive(Args)]
pub(crate) struct ServerSideArgs {
    /// Let the server merge the manifests and track who owns each field
    #[arg(long, conflicts_with = "prune")]
    pub(crate) server_side: bool,
    /// With --server-side, take over the fields that other managers own
    #[arg(long, requires = "server_side")]
    force_conflicts: bool,
    /// The owner of the applied fields; by default the same as kubectl's
    #[arg(long, value_name = "NAME")]
    field_manager: Option<String>,
}

impl ServerSideArgs {
    /// The session that writes as the chosen manager.
    pub(super) fn writing_session(&self, session: &Session, dry_run: DryRunArgs) -> Result<Session> {
        if self.server_side && dry_run.is_client() {
            bail!("--dry-run=client does not work with --server-side: use --dry-run=server");
        }
        let mut session = dry_run.writing_session(session);
        if let Some(name) = self.field_manager.as_deref().or(self.server_side.then_some(SERVER_SIDE_MANAGER))
        {
            let settings =
                ClientSettings { field_manager: name.to_owned(), ..session.client.settings().clone() };
            session.client = session.client.with_settings(settings);
        }
        Ok(session)
    }

    /// Applies one manifest. Returns the stored object.
    pub(super) async fn apply(
        &self,
        session: &Session,
        resource: &Resource,
        manifest: &Object,
    ) -> Result<Object> {
        let client = &session.client;
        let mut manifest = without_server_fields(manifest);
        ANNOTATIONS.remove_key(&mut manifest, LAST_APPLIED);
        let migrates = client.settings().field_manager == SERVER_SIDE_MANAGER && !client.settings().dry_run;
        let before =
            if migrates { client.find(resource, manifest.namespace(), manifest.name()).await? } else { None };
        let applied = client.apply(resource, &manifest, self.force_conflicts).await?;
        let Some(last) = before.as_ref().and_then(|before| before.annotation(LAST_APPLIED)) else {
            return Ok(applied);
        };
        retry_on_conflict(async || {
            let live = client.get(resource, manifest.namespace(), manifest.name()).await?;
            Ok(client.update(resource, &end_client_side_apply(live, last, &manifest)).await?)
        })
        .await
    }
}

/// Removes what client-side apply has left: its annotation, the fields that only its `last` manifest had, and
/// its manager. A field that this manager still owned could never be removed. The server-side manager does not
/// inherit those fields, because `label` and `patch` write under the client-side manager's name too.
fn end_client_side_apply(mut live: Object, last: &str, manifest: &Object) -> Object {
    ANNOTATIONS.insert(&mut live, LAST_APPLIED, last);
    let mut merged = merge::three_way_merge(manifest, &live);
    ANNOTATIONS.remove_key(&mut merged, LAST_APPLIED);
    let entries = MANAGED_FIELDS.get(&live).filter(|entry| MANAGER.get(entry) != CLIENT_SIDE_MANAGER);
    MANAGED_FIELDS.set(&mut merged, entries.collect::<Vec<_>>());
    merged
}
