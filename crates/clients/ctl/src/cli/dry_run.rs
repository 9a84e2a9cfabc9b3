//! `--dry-run`: shows a change without making it. `server` sends the request, and the server validates it
//! without storing anything. `client` sends no write request.

use anyhow::Result;
use clap::{Args, ValueEnum};
use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_model::object::metadata;

use crate::session::Session;

/// The `--dry-run` option.
#[derive(Args, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DryRunArgs {
    /// Change nothing: `client` only prints the result, `server` also validates it
    #[arg(long, value_enum, value_name = "WHERE", default_value = "none", num_args = 0..=1, default_missing_value = "client", require_equals = true)]
    pub(crate) dry_run: DryRunMode,
}

/// Where the dry run happens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(crate) enum DryRunMode {
    /// Make the change
    #[default]
    None,
    /// Send no write request
    Client,
    /// Send the request, but store nothing
    Server,
}

impl DryRunArgs {
    /// Returns whether nothing is stored.
    pub(crate) fn is_enabled(self) -> bool {
        self.dry_run != DryRunMode::None
    }

    /// Returns whether no write request may be sent.
    pub(crate) fn is_client(self) -> bool {
        self.dry_run == DryRunMode::Client
    }

    /// The suffix of output lines about a change.
    pub(crate) fn suffix(self) -> &'static str {
        match self.dry_run {
            DryRunMode::None => "",
            DryRunMode::Client => " (dry run)",
            DryRunMode::Server => " (server dry run)",
        }
    }

    /// Creates an object that was built from arguments, in the session's namespace. With `--dry-run=client`,
    /// the object gets a namespace only from an explicit `-n`, so that its output can be applied in any namespace.
    pub(crate) async fn create(
        self,
        session: &Session,
        resource: &Resource,
        mut object: Object,
    ) -> Result<Object> {
        if resource.namespaced && (session.namespace_is_forced || !self.is_client()) {
            metadata::NAMESPACE.set(&mut object, &session.namespace);
        }
        if self.is_client() {
            return Ok(object);
        }
        Ok(self.writing_session(session).client.create(resource, &object).await?)
    }

    /// Returns the session for write requests. With `--dry-run=server`, its writes are not stored.
    pub(crate) fn writing_session(self, session: &Session) -> Session {
        if self.dry_run == DryRunMode::Server { session.with_dry_run() } else { session.clone() }
    }
}
