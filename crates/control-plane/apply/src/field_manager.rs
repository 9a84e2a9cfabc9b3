//! Applies and updates objects that carry their owners in `metadata.managedFields`.

mod last_applied;
mod schemaless_entries;

use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata::MANAGED_FIELDS;

use crate::conflicts;
use crate::kind_versions::KindVersions;
use crate::managed_fields::{self, ManagerId, Operation, Owners};
use crate::ownership::ManagedWrite;
use crate::validation::{self, AtomicValues};

/// The manager that gets the fields of an object without entries when someone applies to it.
const BEFORE_FIRST_APPLY: &str = "before-first-apply";

/// The writer of an object.
#[derive(Clone, Copy)]
pub struct FieldManager<'a> {
    /// The kind of the object.
    pub kind: &'a dyn KindVersions,
    /// The `apiVersion` of all objects that it takes and returns.
    pub version: &'a str,
    /// Its name, such as `kubectl`.
    pub name: &'a str,
    /// The subresource that it writes through, or `""`.
    pub subresource: &'a str,
    /// The present time in RFC 3339.
    pub time: &'a str,
}

impl<'a> FieldManager<'a> {
    /// Applies a configuration to the object `live`, if there is one. Returns the new object.
    ///
    /// # Errors
    /// `BadRequest` if the configuration does not fit the schema; `Conflict` if it changes fields of
    /// other managers without `force`; the error of a conversion.
    pub async fn apply(
        &self,
        live: Option<Object>,
        configuration: &Object,
        force: bool,
    ) -> Result<Object, ApiError> {
        let write = self.begin(Operation::Apply)?;
        check_configuration(&write, configuration)?;
        let mut live = live.unwrap_or_default();
        let mut owners =
            MANAGED_FIELDS.remove(&mut live).as_ref().and_then(managed_fields::decode).unwrap_or_default();
        if owners.is_empty() {
            let unknown = Self { name: BEFORE_FIRST_APPLY, ..*self }.begin_update()?;
            unknown.update(&Object::default(), &live, &mut owners).await?;
        } else if schemaless_entries::are_in(&owners) {
            schemaless_entries::upgrade(&write.schema, &live, &mut owners);
        }
        let (mut new, mut conflicts) = write.apply(&live, configuration, &mut owners).await?;
        if self.name == last_applied::MANAGER {
            last_applied::excuse_conflicts(&write.schema, &live, &mut conflicts);
            last_applied::refresh(&mut new, configuration);
        }
        if !force {
            conflicts::refuse(&conflicts)?;
        }
        managed_fields::write(&mut new, owners);
        Ok(new)
    }

    /// Records in `new` what any other write changes; `old` is `None` for a create.
    ///
    /// Valid entries in `new` replace the stored ones. `[]` or `[{}]` ends the tracking of an object
    /// until the next apply. If a conversion fails, the owners stay as they were.
    pub async fn update(&self, old: Option<&Object>, new: &mut Object) {
        let nothing = Object::default();
        let before = old.unwrap_or(&nothing);
        let owners = self.owners_after_update(before, new, old.is_none()).await;
        managed_fields::write(new, owners.unwrap_or_else(|_| managed_fields::read(before)));
    }

    async fn owners_after_update(
        &self,
        old: &Object,
        new: &mut Object,
        is_create: bool,
    ) -> Result<Owners, ApiError> {
        let sent = MANAGED_FIELDS.remove(new).unwrap_or_default();
        let write = self.begin_update()?;
        let is_edited = MANAGED_FIELDS.json(old) != Some(&sent);
        let is_reset = sent.as_array().is_some_and(|entries| entries.is_empty() || *entries == [json!({})]);
        let mut owners = match managed_fields::decode(&sent) {
            _ if is_reset => Owners::new(),
            // Clients hand their fields over to an applier by editing the entries.
            Some(mut owners) if is_edited && schemaless_entries::are_in(&managed_fields::read(old)) => {
                schemaless_entries::upgrade(&write.schema, old, &mut owners);
                owners
            }
            Some(owners) => owners,
            None => managed_fields::read(old),
        };
        if is_create || !owners.is_empty() {
            write.update(old, new, &mut owners).await?;
            managed_fields::limit_update_entries(&mut owners);
        }
        Ok(owners)
    }

    fn begin_update(&self) -> Result<ManagedWrite<'a>, ApiError> {
        self.begin(Operation::Update(self.version.to_owned()))
    }

    fn begin(&self, operation: Operation) -> Result<ManagedWrite<'a>, ApiError> {
        let Self { kind, version, name, subresource, time } = *self;
        let not_served = || ApiError::new(Reason::NotFound, format!("the version {version} is not served"));
        let manager = ManagerId { name: name.to_owned(), operation, subresource: subresource.to_owned() };
        Ok(ManagedWrite {
            kind,
            version,
            schema: kind.schema(version).ok_or_else(not_served)?,
            manager,
            time,
        })
    }
}

fn check_configuration(write: &ManagedWrite<'_>, configuration: &Object) -> Result<(), ApiError> {
    if MANAGED_FIELDS.is_set(configuration) {
        let message = "metadata.managedFields must be nil: remove it from the configuration";
        return Err(bad_request(message));
    }
    validation::check(&write.schema, configuration.as_map(), AtomicValues::Allowed).map_err(|problems| {
        let namespace = configuration.namespace();
        let name = configuration.name();
        let kind = configuration.kind();
        let object = format!("{namespace}/{name}; {}, Kind={kind}", write.version);
        ApiError::new(
            Reason::BadRequest,
            format!("failed to create typed patch object ({object}): {problems}"),
        )
    })
}
