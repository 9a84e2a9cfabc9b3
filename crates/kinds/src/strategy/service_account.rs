//! ServiceAccounts.

use xebec_api::object::Object;
use xebec_model::service_account;

use crate::resource::{Column, Strategy};

/// The strategy of ServiceAccounts.
pub(crate) struct ServiceAccount;

impl Strategy for ServiceAccount {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![Column::new("SECRETS", service_account::SECRETS.get(object).len().to_string())]
    }
}
