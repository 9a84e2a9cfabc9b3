//! The CPU and memory of a whole pod with its overhead: what the node reserves, and the limits of the pod's
//! cgroup.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Map;
use xebec_model::field::Entries;
use xebec_model::pod::status;
use xebec_model::resources::{self, Resources};

/// Amounts of the two resources that can be resized.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SizeAmounts {
    pub(crate) cpu_millis: i128,
    pub(crate) memory_bytes: i128,
}

impl SizeAmounts {
    pub(super) fn from_quantities(quantities: Entries<'_, Quantity>) -> Self {
        Resources::from_quantities(quantities).into()
    }

    pub(super) fn combine(self, other: Self, operator: fn(i128, i128) -> i128) -> Self {
        Self {
            cpu_millis: operator(self.cpu_millis, other.cpu_millis),
            memory_bytes: operator(self.memory_bytes, other.memory_bytes),
        }
    }

    /// The amounts that are not zero, spelled as the API stores them. Another spelling would look like a
    /// change of the status.
    pub(crate) fn to_quantities(self) -> Map {
        let narrow = |amount: i128| i64::try_from(amount).unwrap_or(i64::MAX);
        let cpu = Quantity::from_millis(narrow(self.cpu_millis));
        let memory = Quantity::from_bytes(narrow(self.memory_bytes));
        let stored = |amount: Quantity| Quantity::parse(&amount.to_string()).unwrap_or(amount).to_string();
        let amounts = [("cpu", cpu), ("memory", memory)].into_iter().filter(|(_, amount)| !amount.is_zero());
        amounts.map(|(name, amount)| (name.to_owned(), stored(amount).into())).collect()
    }
}

impl From<Resources> for SizeAmounts {
    fn from(resources: Resources) -> Self {
        Self { cpu_millis: resources.cpu_millis, memory_bytes: resources.memory_bytes }
    }
}

/// The requests and limits of a pod. A limit of zero is no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PodTotals {
    pub(crate) requests: SizeAmounts,
    pub(crate) limits: SizeAmounts,
}

impl PodTotals {
    pub(crate) fn from_spec(pod: &Object) -> Self {
        Self { requests: resources::requests(pod).into(), limits: resources::limits(pod).into() }
    }

    /// The size that was last reported, if any.
    pub(super) fn from_status(pod: &Object) -> Option<Self> {
        status::RESOURCES.is_set(pod).then(|| Self {
            requests: SizeAmounts::from_quantities(status::resources::REQUESTS.get(pod)),
            limits: SizeAmounts::from_quantities(status::resources::LIMITS.get(pod)),
        })
    }

    /// The smallest size that has room for both.
    pub(super) fn covering(self, other: Self) -> Self {
        let wider = |one: i128, other: i128| if one == 0 || other == 0 { 0 } else { one.max(other) };
        Self {
            requests: self.requests.combine(other.requests, i128::max),
            limits: self.limits.combine(other.limits, wider),
        }
    }

    /// Raises the limits of a cgroup to this size.
    pub(crate) fn widen(self, cgroup: xebec_runtime::Resources) -> xebec_runtime::Resources {
        let wider = |limit: Option<u64>, amount: i128| {
            limit
                .zip(u64::try_from(amount).ok().filter(|amount| *amount > 0))
                .map(|(one, other)| one.max(other))
        };
        xebec_runtime::Resources {
            cpu_limit_millis: wider(cgroup.cpu_limit_millis, self.limits.cpu_millis),
            memory_limit_bytes: wider(cgroup.memory_limit_bytes, self.limits.memory_bytes),
            ..cgroup
        }
    }
}
