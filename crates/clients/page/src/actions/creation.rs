//! Creates the objects of a pasted manifest, after a dry run of all has passed.

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use xebec_apimachinery::object::Object;
use xebec_client::Reason;
use xebec_ctl_core::Session;
use xebec_ctl_core::documents::resolve_document;
use xebec_ctl_core::error_hints::format_api_error;
use xebec_kinds::manifest::ParsedManifest;

use crate::frame::Kind;

/// The view does not change while they are written, so a larger manifest is for `xctl apply`.
const MAX_OBJECTS: usize = 100;

/// A manifest that waits for the user's consent.
pub(crate) struct PendingCreation {
    pub(crate) objects: Vec<NewObject>,
    pub(crate) warnings: Vec<String>,
}

pub(crate) struct NewObject {
    kind: Kind,
    pub(crate) object: Object,
}

impl PendingCreation {
    pub(super) async fn plan(session: &Session, text: &str) -> Result<Self> {
        let ParsedManifest { objects: documents, warnings } = ParsedManifest::parse("the manifest", text);
        ensure!(!documents.is_empty(), "the text has no object: paste a manifest in YAML or JSON");
        ensure!(
            documents.len() <= MAX_OBJECTS,
            "the text has more than {MAX_OBJECTS} objects: use `xctl apply`"
        );
        let session = Session { namespace_is_forced: false, ..session.clone() };
        let dry_run = session.with_dry_run();
        let mut objects = Vec::<NewObject>::new();
        for document in documents {
            let (kind, object) = resolve_document(&session, document).await.map_err(|why| anyhow!(why))?;
            match dry_run.client.create(kind, &object).await {
                Ok(_) => {}
                // A dry run does not create the namespace or the kind that a later object needs.
                Err(error)
                    if error.reason == Reason::NotFound && objects.iter().any(NewObject::makes_room) => {}
                Err(error) => bail!("{} {}: {}", object.kind(), object.name(), format_api_error(&error)),
            }
            objects.push(NewObject { kind, object });
        }
        Ok(Self { objects, warnings })
    }

    /// Stops at the first failure, and says how far it came.
    pub(super) async fn carry_out(self, session: &Session) -> Result<String> {
        let total = self.objects.len();
        for (done, NewObject { kind, object }) in self.objects.iter().enumerate() {
            let created = session.client.create(*kind, object).await;
            let created = created.with_context(|| {
                format!("created {done} of {total} objects, but not {} {}", object.kind(), object.name())
            })?;
            session.await_established(&created).await;
        }
        Ok(match self.objects.as_slice() {
            [only] => format!("Created {} {}.", only.object.kind(), only.object.name()),
            _ => format!("Created {total} objects."),
        })
    }
}

impl NewObject {
    fn makes_room(&self) -> bool {
        matches!(self.kind.built_in_kind(), Some("Namespace" | "CustomResourceDefinition"))
    }
}
