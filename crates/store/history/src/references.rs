//! Keeps an undo from restoring a reference to a uid that is gone.
//!
//! Controllers take such a reference for a sign that its holder is no longer needed. They collect an object whose
//! owner is gone, and wipe a volume whose claim is gone.

#![allow(clippy::disallowed_methods, reason = "finds references in JSON of any shape")]

use std::collections::{BTreeSet, HashSet};

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::object::metadata::OWNER_REFERENCES;
use xebec_model::object_reference::{API_VERSION, KIND, NAME, NAMESPACE, RESOURCE_VERSION, UID};
use xebec_model::persistent_volume::spec::{CLAIM_REF, claim_ref};
use xebec_model::{ObjectReference, persistent_volume};
use xebec_state::{Key, State};

use crate::capture::{is_terminating, uid};
use crate::record::CLAIMS;

/// Where the objects of a kind are stored.
pub struct KindStorage {
    /// The storage name.
    pub resource: String,
    /// Whether its objects have a namespace.
    pub is_namespaced: bool,
}

/// The objects that references can lead to.
pub struct ReferenceTargets<'a> {
    /// The present objects.
    pub state: &'a State,
    /// Finds a kind by `apiVersion` and `kind`.
    pub find_kind: &'a dyn Fn(&str, &str) -> Option<KindStorage>,
}

impl ReferenceTargets<'_> {
    /// Removes the dangling references that `wanted` has and `present` has not. Returns a warning for each.
    pub(crate) fn remove_dangling(&self, present: &Object, wanted: &mut Object) -> Vec<String> {
        let mut search = DanglingSearch {
            targets: self,
            namespace: wanted.namespace().to_owned(),
            warnings: BTreeSet::new(),
        };
        if wanted.kind() == persistent_volume::KIND.name {
            search.keep_present_claim(present, wanted);
        }
        for (name, value) in wanted.as_map_mut() {
            search.visit(present.get(&[name]).unwrap_or(&Value::Null), value);
        }
        Vec::from_iter(search.warnings)
    }

    fn has(&self, key: &Key, wanted_uid: &str) -> bool {
        self.state
            .get(key)
            .is_some_and(|entry| uid(&entry.value) == Some(wanted_uid) && !is_terminating(&entry.value))
    }
}

/// One pass over an object.
struct DanglingSearch<'a> {
    targets: &'a ReferenceTargets<'a>,
    namespace: String,
    warnings: BTreeSet<String>,
}

impl DanglingSearch<'_> {
    /// A volume may serve another claim by now, so not even the name of the earlier one comes back.
    fn keep_present_claim(&mut self, present: &Object, wanted: &mut Object) {
        let uid = claim_ref::UID.get(wanted);
        let claim = Key::new(CLAIMS, claim_ref::NAMESPACE.get(wanted), claim_ref::NAME.get(wanted));
        if !uid.is_empty() && uid != claim_ref::UID.get(present) && !self.targets.has(&claim, uid) {
            self.warnings
                .insert(format!("its earlier claim {} is gone, so spec.claimRef stays as it is", claim.name));
            CLAIM_REF.copy(present, wanted);
        }
    }

    /// Visits what differs between two values at the same path.
    fn visit(&mut self, present: &Value, wanted: &mut Value) {
        if wanted.get(UID.name()).is_some_and(|uid| Some(uid) != present.get(UID.name())) {
            self.remove_dangling_uid(ObjectReference::from_json_mut(wanted));
        }
        match wanted {
            Value::Object(members) => members.retain(|name, value| {
                let present = &present[name];
                if name == OWNER_REFERENCES.name()
                    && value != present
                    && let Value::Array(owners) = value
                {
                    self.remove_dangling_owners(present, owners);
                    return !owners.is_empty();
                }
                self.visit(present, value);
                true
            }),
            Value::Array(items) => {
                let unchanged: HashSet<&Value> = present.as_array().into_iter().flatten().collect();
                for item in items.iter_mut().filter(|item| !unchanged.contains(&**item)) {
                    self.visit(&Value::Null, item);
                }
            }
            _ => {}
        }
    }

    /// An owner of an unknown kind counts as gone: its definition may come back without it.
    fn remove_dangling_owners(&mut self, present: &Value, owners: &mut Vec<Value>) {
        let present: HashSet<&str> =
            present.as_array().into_iter().flatten().map(|owner| UID.in_json().get(owner)).collect();
        owners.retain(|owner| {
            let owner = ObjectReference::from_json(owner);
            let stays = present.contains(UID.get(owner)) || self.exists(owner) == Some(true);
            if !stays {
                self.warnings.insert(format!(
                    "its earlier owner {} is gone, so that reference does not come back",
                    describe(owner)
                ));
            }
            stays
        });
    }

    fn remove_dangling_uid(&mut self, reference: &mut ObjectReference) {
        if self.exists(reference) == Some(false) {
            self.warnings.insert(format!(
                "the earlier {} is gone, so its uid does not come back",
                describe(reference)
            ));
            UID.remove(reference);
            RESOURCE_VERSION.remove(reference);
        }
    }

    /// `None` if this is no reference to an object of a known kind.
    fn exists(&self, reference: &ObjectReference) -> Option<bool> {
        let kind = (self.targets.find_kind)(
            API_VERSION.non_empty(reference).unwrap_or("v1"),
            KIND.non_empty(reference)?,
        )?;
        let namespace =
            if kind.is_namespaced { NAMESPACE.non_empty(reference).unwrap_or(&self.namespace) } else { "" };
        let key = Key::new(&kind.resource, namespace, NAME.non_empty(reference)?);
        Some(self.targets.has(&key, UID.non_empty(reference)?))
    }
}

fn describe(reference: &ObjectReference) -> String {
    format!("{} {}", KIND.get(reference), NAME.get(reference))
}
