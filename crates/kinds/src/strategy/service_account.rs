//! ServiceAccounts.

use xebec_api::object::{Object, list};

use crate::resource::{Column, Strategy};

/// The strategy of ServiceAccounts.
pub(crate) struct ServiceAccount;

impl Strategy for ServiceAccount {
    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("SECRETS")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        vec![list(object, &["secrets"]).count().to_string()]
    }
}
