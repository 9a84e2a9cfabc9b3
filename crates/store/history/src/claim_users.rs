//! The objects of an undo that would get new, empty claims unless their deleted ones come back first.
//!
//! A StatefulSet creates each claim that one of its pods lacks. An operator does the same for the claims that its
//! object has owned.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::OWNER_REFERENCES;
use xebec_model::ordinals::{desired_ordinals, split_ordinal};
use xebec_model::{owner_reference, persistent_volume_claim_template as claim_template, stateful_set};
use xebec_state::{Key, State};

use crate::capture::{is_terminating, uid};

pub(crate) const STATEFUL_SETS: &str = "apps/statefulsets";

/// The objects of one namespace that an undo creates, and the sets to which it adds pods.
pub struct ClaimUsers {
    /// By the name of their claims without the ordinal.
    sets: BTreeMap<String, GrowingSet>,
    deleted_by_uid: BTreeMap<String, Key>,
}

struct GrowingSet {
    key: Key,
    present: Range<i64>,
    wanted: Range<i64>,
}

impl ClaimUsers {
    /// `wanted` has the objects as the undo wants them.
    #[must_use]
    pub fn new(state: &State, wanted: &BTreeMap<Key, Option<Bytes>>) -> Self {
        let mut users = Self { sets: BTreeMap::new(), deleted_by_uid: BTreeMap::new() };
        for (key, object) in wanted {
            if let Some(object) = object
                && !key.namespace.is_empty()
            {
                users.add(state, key, object);
            }
        }
        users
    }

    fn add(&mut self, state: &State, key: &Key, wanted: &[u8]) {
        let present = state.get(key).map(|entry| &entry.value);
        // The claims of a pod end with it on purpose.
        if present.is_none()
            && *key.resource != *"pods"
            && let Some(uid) = uid(wanted)
        {
            self.deleted_by_uid.insert(uid.to_owned(), key.clone());
        }
        if *key.resource != *STATEFUL_SETS {
            return;
        }
        let set = Object::from_json_lossy(wanted);
        let present = present.map_or(0..0, |json| desired_ordinals(&Object::from_json_lossy(json)));
        let wanted = desired_ordinals(&set);
        if present == wanted {
            return;
        }
        for template in stateful_set::spec::VOLUME_CLAIM_TEMPLATES.get(&set) {
            let stem = format!("{}-{}", claim_template::metadata::NAME.get(template), key.name);
            self.sets.insert(
                stem,
                GrowingSet { key: key.clone(), present: present.clone(), wanted: wanted.clone() },
            );
        }
    }

    /// Whether no object of the undo can need a claim.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.sets.is_empty() && self.deleted_by_uid.is_empty()
    }

    /// The set that gets a pod with the claim of this name.
    #[must_use]
    pub fn find_set(&self, claim: &str) -> Option<&Key> {
        let (stem, ordinal) = split_ordinal(claim)?;
        let set = self.sets.get(stem)?;
        (set.wanted.contains(&ordinal) && !set.present.contains(&ordinal)).then_some(&set.key)
    }

    /// The deleted object that has owned this claim, or this Secret.
    #[must_use]
    pub fn find_owner(&self, claim: &Object) -> Option<&Key> {
        OWNER_REFERENCES.get(claim).find_map(|owner| self.deleted_by_uid.get(owner_reference::UID.get(owner)))
    }

    /// The object that needs this present claim, if the claim is about to go. No undo can stop that, or create the
    /// claim again before its user does.
    #[must_use]
    pub fn find_loser(&self, state: &State, claim: &Object) -> Option<&Key> {
        let has_lost_owner = OWNER_REFERENCES.get(claim).any(|owner| {
            let resource = match owner_reference::KIND.get(owner) {
                "Pod" => "pods",
                "StatefulSet" => STATEFUL_SETS,
                _ => return false,
            };
            let stored = state.get(&Key::new(resource, claim.namespace(), owner_reference::NAME.get(owner)));
            stored.is_none_or(|it| {
                uid(&it.value) != Some(owner_reference::UID.get(owner)) || is_terminating(&it.value)
            })
        });
        match self.find_set(claim.name()) {
            Some(set) if claim.is_terminating() || has_lost_owner => Some(set),
            _ => self.find_owner(claim),
        }
    }
}
