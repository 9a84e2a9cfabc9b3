//! Brings a deleted Secret back without showing it to anybody.
//!
//! ```text
//! deletion ─► sealed in its record ─► a plan has a stand-in with its ticket ─► create ─► the master opens it
//! ```
//!
//! The API server seals and opens. A record loses its sealed Secret once the nodes have removed the folders of the
//! claims that were deleted with it.

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::object::metadata::{ANNOTATIONS, LABELS, MANAGED_FIELDS, OWNER_REFERENCES};
use xebec_model::secret::{DATA, TYPE};
use xebec_model::well_known::{ACCOUNT_TOKEN_SECRET, ACCOUNT_UID};
use xebec_state::{State, json_scan};
use xebec_volume_records::local_path::{DEFAULT_KEPT_HOURS, KEPT_HOURS};

use crate::deletions::Deletion;
use crate::record::HistoryRecord;
use crate::without_server_fields;

/// The only key of a stand-in. No valid Secret can have it, so a master that does not open the stand-in refuses it,
/// and never stores a Secret without its values.
const TICKET_KEY: &str = "(sealed)";

/// Names one sealed Secret, by the tag at its end. Nobody can guess it, so a tenant cannot make an operator with wide
/// rights ask for the Secret of an earlier namespace.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SealTicket([u8; 16]);

impl SealTicket {
    pub(crate) fn from_record(record: &HistoryRecord) -> Option<Self> {
        record.author.sealed_secret.last_chunk().copied().map(Self)
    }

    fn stand_in(self, namespace: &str, name: &str) -> Object {
        let metadata = json!({"name": name, "namespace": namespace});
        let mut secret =
            Object::from_typed(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata}));
        DATA.insert(&mut secret, TICKET_KEY, self.0.as_slice());
        secret
    }
}

/// The time of the oldest deletion whose Secret is still kept. It follows the node that keeps folders the longest.
#[must_use]
pub fn sealed_since(state: &State, now: Timestamp) -> Timestamp {
    let hours = state.list("nodes", None).map(|(.., node)| {
        let path = ANNOTATIONS.path().iter().copied().chain([KEPT_HOURS]);
        json_scan::plain_text(&node.value, path)
            .and_then(|text| text.parse().ok())
            .unwrap_or(DEFAULT_KEPT_HOURS)
    });
    let longest = SignedDuration::from_hours(hours.max().unwrap_or(DEFAULT_KEPT_HOURS).into());
    now.checked_sub(longest).unwrap_or(Timestamp::MIN)
}

/// The body of the create request and the warnings, or `None` if the values are not kept.
pub(crate) fn plan_return(
    hidden: &Object,
    deletion: &Deletion,
    sealed_since: Timestamp,
) -> Option<(Object, Vec<String>)> {
    if deletion.time < sealed_since {
        return None;
    }
    let stand_in = deletion.ticket?.stand_in(hidden.namespace(), hidden.name());
    let warning = if TYPE.get(hidden) == ACCOUNT_TOKEN_SECRET {
        Some("it gets a new token, and the earlier one stays invalid")
    } else {
        deletion.follows_change.then_some("it has changed since then, and gets the values that it had last")
    };
    let ownerless = OWNER_REFERENCES.is_set(hidden).then_some("it no longer has an owner");
    Some((stand_in, warning.into_iter().chain(ownerless).map(str::to_owned).collect()))
}

/// Whether a Secret in a request asks for a sealed one.
#[must_use]
pub fn is_stand_in(secret: &Object) -> bool {
    DATA.get(secret).contains_key(TICKET_KEY)
}

/// Whether it asks for the one in this record.
#[must_use]
pub fn is_stand_in_for(secret: &Object, record: &HistoryRecord) -> bool {
    SealTicket::from_record(record).is_some_and(|ticket| {
        DATA.json(secret) == DATA.json(&ticket.stand_in(&record.namespace, &record.name))
    })
}

/// Prepares an opened Secret for being created again.
#[must_use]
pub fn prepare_opened(deleted: &Object) -> Object {
    let mut secret = without_server_fields(deleted);
    // If an owner is gone, the garbage collector would delete it again.
    OWNER_REFERENCES.remove(&mut secret);
    // The deletion has revoked the token. The controller issues another.
    if TYPE.get(&secret) == ACCOUNT_TOKEN_SECRET {
        DATA.remove_key(&mut secret, "token");
        ANNOTATIONS.remove_key(&mut secret, ACCOUNT_UID);
    }
    secret
}

/// The answer to the creation of a stand-in. It lacks all that the history hides.
#[must_use]
pub fn without_opened_values(mut created: Object) -> Object {
    for field in [DATA.untyped(), ANNOTATIONS.untyped(), LABELS.untyped(), MANAGED_FIELDS.untyped()] {
        field.remove(&mut created);
    }
    created
}
