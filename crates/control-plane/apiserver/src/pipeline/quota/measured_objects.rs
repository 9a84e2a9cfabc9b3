//! Remembers what stored objects use of a quota, so that a write decodes only those that have changed.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use lru::LruCache;
use xebec_admission::quota::{CountedObjects, ObjectUsage, QuotaMeter};
use xebec_kinds::resource::Resource;
use xebec_state::{ObjectEntry, State};

use crate::store::codec;

/// A measurement takes less than 1 KiB under a usual quota.
const MAX_MEASUREMENTS: usize = 16_384;

#[derive(PartialEq, Eq, Hash)]
struct MeasurementKey {
    meter_hash: u64,
    /// A revision belongs to one change of one object.
    revision: u64,
}

/// Of concurrent writes, one decodes the object while the others wait.
type Measurement = Arc<OnceLock<Arc<ObjectUsage>>>;

/// The measurements that were used last.
pub(crate) struct MeasuredObjects {
    measurements: Mutex<LruCache<MeasurementKey, Measurement>>,
    hasher: RandomState,
}

/// The objects of one namespace in one state.
pub(super) struct MeasuredNamespace<'a> {
    cache: &'a MeasuredObjects,
    state: &'a State,
    name: &'a str,
}

impl Default for MeasuredObjects {
    fn default() -> Self {
        Self { measurements: Mutex::new(LruCache::unbounded()), hasher: RandomState::new() }
    }
}

impl MeasuredObjects {
    pub(super) fn in_namespace<'a>(&'a self, state: &'a State, name: &'a str) -> MeasuredNamespace<'a> {
        MeasuredNamespace { cache: self, state, name }
    }

    fn measurement(&self, key: MeasurementKey) -> Measurement {
        let mut measurements = self.measurements.lock().unwrap_or_else(PoisonError::into_inner);
        if measurements.len() > MAX_MEASUREMENTS {
            measurements.pop_lru();
        }
        measurements.get_or_insert(key, Arc::default).clone()
    }
}

impl CountedObjects for MeasuredNamespace<'_> {
    fn count(&self, row: &Resource) -> usize {
        self.state.list(row.storage_name(), Some(self.name)).count()
    }

    fn measure(&self, row: &Resource, meter: &QuotaMeter<'_>) -> Vec<Arc<ObjectUsage>> {
        let meter_hash = self.cache.hasher.hash_one(meter);
        let measure = |entry: &ObjectEntry| {
            let measurement = self.cache.measurement(MeasurementKey { meter_hash, revision: entry.revision });
            // An unreadable object counts like an empty one.
            let decode = || Arc::new(meter.measure(row, &codec::decode(entry).unwrap_or_default()));
            measurement.get_or_init(decode).clone()
        };
        self.state.list(row.storage_name(), Some(self.name)).map(|(_, _, entry)| measure(entry)).collect()
    }
}
