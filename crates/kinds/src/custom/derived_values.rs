//! [`DerivedValues`]: lets crates above this one keep what they derive from a definition, for as long
//! as the definition stays the same.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

/// At most one value of each type.
#[derive(Default)]
pub struct DerivedValues(Mutex<Vec<Arc<dyn Any + Send + Sync>>>);

impl DerivedValues {
    /// The value of type `T`. Only the first call runs `derive`, which must not use this set.
    pub fn get<T: Any + Send + Sync>(&self, derive: impl FnOnce() -> T) -> Arc<T> {
        let mut values = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = values.iter().find_map(|value| value.clone().downcast().ok()) {
            return value;
        }
        let value = Arc::new(derive());
        values.push(value.clone());
        value
    }
}
