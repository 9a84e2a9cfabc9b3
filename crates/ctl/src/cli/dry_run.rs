//! `--dry-run`: shows a change without making it. `server` sends the request, and the server validates it
//! without storing anything. `client` sends no write request.

use clap::{Args, ValueEnum};
use xebec_api::object::Object;
use xebec_client::ClientSettings;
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

    /// Sets the namespace of an object that was built from arguments. With `--dry-run=client`, only an
    /// explicit `-n` sets it, so that the printed object can be applied in any namespace.
    pub(crate) fn set_namespace(self, session: &Session, resource: &Resource, object: &mut Object) {
        if resource.namespaced && (session.namespace_is_forced || !self.is_client()) {
            metadata::NAMESPACE.set(object, &session.namespace);
        }
    }

    /// Returns the session for write requests. With `--dry-run=server`, its writes are not stored.
    pub(crate) fn writing_session(self, session: &Session) -> Session {
        let mut session = session.clone();
        if self.dry_run == DryRunMode::Server {
            let settings = ClientSettings { dry_run: true, ..session.client.settings().clone() };
            session.client = session.client.with_settings(settings);
        }
        session
    }
}
