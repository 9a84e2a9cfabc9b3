//! Turns the shares and percentages of PriorityLevelConfigurations into numbers of seats.

use serde_json::Value;
use xebec_api::object::Object;

/// The most requests that wait in a level, whatever its configuration says.
const MAX_WAITING: usize = 16_384;

/// The limits of a priority level on this master.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PriorityLevel {
    pub(super) name: String,
    pub(super) uid: String,
    pub(super) is_exempt: bool,
    /// The seats that the level can always take.
    pub(super) nominal_seats: usize,
    /// The seats that it does not lend.
    pub(super) kept_seats: usize,
    /// The nominal seats and those that it may borrow.
    pub(super) max_seats: usize,
    /// 0 for a level that rejects instead of queuing.
    pub(super) max_waiting: usize,
    pub(super) max_waiting_per_flow: usize,
}

impl PriorityLevel {
    /// Divides `seats` among valid levels, in their order.
    pub(super) fn divide(levels: &[Object], seats: usize) -> Vec<Self> {
        let shares = |level| setting(level, "/nominalConcurrencyShares").unwrap_or(0);
        let all_shares = levels.iter().map(shares).fold(0, usize::saturating_add).max(1);
        let nominal_seats = |level| seats.saturating_mul(shares(level)).div_ceil(all_shares);
        levels.iter().map(|level| Self::new(level, nominal_seats(level))).collect()
    }

    fn new(level: &Object, nominal_seats: usize) -> Self {
        let part =
            |field| Some(nominal_seats.saturating_mul(setting(level, field)?).saturating_add(50) / 100);
        let queuing = |field| setting(level, &format!("/limitResponse/queuing/{field}")).unwrap_or(0);
        Self {
            name: level.name().to_owned(),
            uid: level.uid().to_owned(),
            is_exempt: level.text(&["spec", "type"]) == "Exempt",
            nominal_seats,
            kept_seats: nominal_seats.saturating_sub(part("/lendablePercent").unwrap_or(0)),
            max_seats: nominal_seats.saturating_add(part("/borrowingLimitPercent").unwrap_or(usize::MAX)),
            max_waiting: queuing("queues").saturating_mul(queuing("queueLengthLimit")).min(MAX_WAITING),
            max_waiting_per_flow: queuing("handSize").saturating_mul(queuing("queueLengthLimit")),
        }
    }
}

fn setting(level: &Object, pointer: &str) -> Option<usize> {
    let value = ["limited", "exempt"].iter().find_map(|kind| level.get(&["spec", kind])?.pointer(pointer));
    usize::try_from(value.and_then(Value::as_u64)?).ok()
}
