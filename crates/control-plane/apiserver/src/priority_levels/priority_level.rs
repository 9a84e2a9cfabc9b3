//! Turns the shares and percentages of PriorityLevelConfigurations into numbers of seats.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Integer};
use xebec_model::priority_level_configuration::spec::limited::limit_response::queuing;
use xebec_model::priority_level_configuration::spec::{self, exempt, limited};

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
        let shares = |level| {
            setting(level, &[limited::NOMINAL_CONCURRENCY_SHARES, exempt::NOMINAL_CONCURRENCY_SHARES])
                .unwrap_or(0)
        };
        let all_shares = levels.iter().map(shares).fold(0, usize::saturating_add).max(1);
        let nominal_seats = |level| seats.saturating_mul(shares(level)).div_ceil(all_shares);
        levels.iter().map(|level| Self::new(level, nominal_seats(level))).collect()
    }

    fn new(level: &Object, nominal_seats: usize) -> Self {
        let part =
            |percent: Option<usize>| Some(nominal_seats.saturating_mul(percent?).saturating_add(50) / 100);
        let lendable = part(setting(level, &[limited::LENDABLE_PERCENT, exempt::LENDABLE_PERCENT]));
        let borrowable = part(setting(level, &[limited::BORROWING_LIMIT_PERCENT]));
        let [queues, hand_size, queue_length] =
            [queuing::QUEUES, queuing::HAND_SIZE, queuing::QUEUE_LENGTH_LIMIT]
                .map(|field| setting(level, &[field]).unwrap_or(0));
        Self {
            name: level.name().to_owned(),
            uid: level.uid().to_owned(),
            is_exempt: spec::TYPE.get(level) == "Exempt",
            nominal_seats,
            kept_seats: nominal_seats.saturating_sub(lendable.unwrap_or(0)),
            max_seats: nominal_seats.saturating_add(borrowable.unwrap_or(usize::MAX)),
            max_waiting: queues.saturating_mul(queue_length).min(MAX_WAITING),
            max_waiting_per_flow: hand_size.saturating_mul(queue_length),
        }
    }
}

/// The first of these fields that is set.
fn setting(level: &Object, fields: &[Field<Object, Integer>]) -> Option<usize> {
    usize::try_from(fields.iter().find_map(|field| field.find(level))?).ok()
}
