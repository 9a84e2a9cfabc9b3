//! Which data a volume has, and how recent a copy of it is.
//!
//! A name does not tell: a StatefulSet gives the name of a deleted claim to an empty one. Nor does a UID: an undo gives
//! the data of a deleted claim to a new one. So data is known by its *origin*, the first claim that had it. Its folders
//! and its backups all record that, and their *generation*.

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::ANNOTATIONS;
use xebec_model::persistent_volume::spec::claim_ref;

use crate::local_path::EARLIER_CLAIM;
use crate::volume_move::count_moves;

/// The annotation with the [`Lineage`] of a claim and of its volume, if an earlier volume had their data.
pub const LINEAGE: &str = "xebec.io/lineage";

/// The value of [`LINEAGE`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Lineage {
    /// The UID of the first claim that had the data.
    pub origin_uid: String,
    /// How many volumes had it before. An undo makes a new volume, and so does a conversion to a replicated class.
    pub earlier_volumes: u64,
}

/// Orders the copies of one origin's data. Pods have written to a copy only after all those of lower generations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Generation {
    /// See [`Lineage::earlier_volumes`].
    pub earlier_volumes: u64,
    /// How often that volume had got a new folder, by a move or after a loss.
    pub moves: u64,
}

impl Lineage {
    /// That of a claim's data.
    #[must_use]
    pub fn from_claim(claim: &Object) -> Self {
        Self::read(claim, claim.uid())
    }

    /// That of a volume's data.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Self {
        Self::read(volume, claim_ref::UID.get(volume))
    }

    fn read(object: &Object, claim_uid: &str) -> Self {
        let stored = object.annotation(LINEAGE).and_then(|json| serde_json::from_str(json).ok());
        // Release 0.4.0 recorded only the claim that an undo had brought back.
        stored.unwrap_or_else(|| match object.annotation(EARLIER_CLAIM) {
            Some(earlier_uid) => Self { origin_uid: earlier_uid.to_owned(), earlier_volumes: 1 },
            None => Self { origin_uid: claim_uid.to_owned(), earlier_volumes: 0 },
        })
    }

    /// That of the next volume that gets the data.
    #[must_use]
    pub fn successor(self) -> Self {
        Self { earlier_volumes: self.earlier_volumes.saturating_add(1), ..self }
    }

    /// Stores it in a claim or a volume.
    pub fn set(&self, object: &mut Object) {
        let json = serde_json::to_string(self).expect("it has only a number and a string");
        ANNOTATIONS.insert(object, LINEAGE, json);
    }
}

impl Generation {
    /// That of the folder which a volume names.
    #[must_use]
    pub fn from_volume(volume: &Object) -> Self {
        Self { earlier_volumes: Lineage::from_volume(volume).earlier_volumes, moves: count_moves(volume) }
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn data_keeps_its_origin_through_any_number_of_undos() {
        let claim = |uid: &str| Object::from_typed(&json!({"metadata": {"uid": uid}}));
        let lineage = |earlier_volumes| Lineage { origin_uid: "a".to_owned(), earlier_volumes };
        assert_eq!(Lineage::from_claim(&claim("a")), lineage(0));

        let mut second = claim("b");
        ANNOTATIONS.insert(&mut second, EARLIER_CLAIM, "a");
        assert_eq!(Lineage::from_claim(&second), lineage(1));

        let mut third = claim("c");
        ANNOTATIONS.insert(&mut third, EARLIER_CLAIM, "b");
        Lineage::from_claim(&second).successor().set(&mut third);
        assert_eq!(Lineage::from_claim(&third), lineage(2));
    }
}
