//! [`DerivedValues`]: lets crates above this one keep what they derive from a definition, at most for as long
//! as the definition stays the same.

use std::any::Any;
use std::sync::{Arc, Mutex, PoisonError};

/// At most one value of each type.
#[derive(Default)]
pub struct DerivedValues(Mutex<Vec<DerivedValue>>);

struct DerivedValue {
    value: Arc<dyn Any + Send + Sync>,
    is_used: bool,
}

impl DerivedValues {
    /// The value of type `T`. Only if there is none, this runs `derive`, which must not use this set.
    pub fn get<T: Any + Send + Sync>(&self, derive: impl FnOnce() -> T) -> Arc<T> {
        let mut values = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = values.iter_mut().find(|known| known.value.is::<T>()) {
            known.is_used = true;
            return known.value.clone().downcast().expect("the type was checked");
        }
        let value = Arc::new(derive());
        values.push(DerivedValue { value: value.clone(), is_used: true });
        value
    }

    /// Drops the values that nobody has asked for since the last call. Does not wait for a derivation.
    pub(super) fn drop_unused(&self) {
        if let Ok(mut values) = self.0.try_lock() {
            values.retain_mut(|known| std::mem::take(&mut known.is_used));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unused_value_is_derived_again() {
        let values = DerivedValues::default();
        assert_eq!((*values.get(|| 1), *values.get(|| 'a')), (1, 'a'));
        for _ in 0..2 {
            values.drop_unused();
            assert_eq!(*values.get(|| 2), 1);
        }
        assert_eq!(*values.get(|| 'b'), 'b');
    }
}
