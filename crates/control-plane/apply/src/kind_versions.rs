//! What the caller tells about the kind that it writes.
//!
//! A manager's paths are those of the version that it used. Paths cannot be converted, so objects
//! are converted to the version of each manager instead.

use std::pin::Pin;

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;

use crate::field_set::FieldSet;
use crate::merge_schema::MergeSchema;

/// A conversion in progress. That of a custom kind may call a webhook.
pub type Conversion<'a> = Pin<Box<dyn Future<Output = Result<Object, ApiError>> + Send + 'a>>;

/// The versions of a kind, each named by its `apiVersion`.
pub trait KindVersions: Sync {
    /// The schema of a version. The managers of a version without one lose their fields.
    fn schema(&self, version: &str) -> Option<MergeSchema>;

    /// The fields of a version that the request can change.
    fn scope(&self, version: &str) -> &WriteScope;

    /// The path of a field that an object may not have because of the choice in another, such as the
    /// parameters of a strategy that it no longer uses.
    fn ruled_out_field(&self, _object: &Object) -> Option<&'static [&'static str]> {
        None
    }

    /// Converts an object between two different versions that have a schema.
    fn convert<'a>(&'a self, object: Object, from: &'a str, to: &'a str) -> Conversion<'a>;
}

/// The fields that a request can change. It neither owns the others nor conflicts over them.
#[derive(Clone, Debug)]
pub enum WriteScope {
    /// Every field.
    Everything,
    /// Everything but these fields and their content.
    Except(FieldSet),
    /// These fields and their content.
    Only(FieldSet),
}

impl WriteScope {
    pub(crate) fn restrict(&self, mut fields: FieldSet) -> FieldSet {
        match self {
            Self::Everything => fields,
            Self::Except(roots) => {
                fields.remove_subtrees(roots);
                fields
            }
            Self::Only(roots) => fields.remove_subtrees(roots),
        }
    }
}

/// Converts an object, unless it has that version already.
pub(crate) async fn in_version(
    kind: &dyn KindVersions,
    object: Object,
    from: &str,
    to: &str,
) -> Result<Object, ApiError> {
    if from == to { Ok(object) } else { kind.convert(object, from, to).await }
}
