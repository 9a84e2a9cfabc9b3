//! Frees what was derived from definitions and is no longer needed. It takes several times their size.

use std::sync::Weak;
use std::time::Duration;

use xebec_kinds::custom::DEFINITIONS;

use super::RestApi;
use crate::long_work;

/// An unused schema stays compiled for between one and two times this long.
pub(super) const EXPIRY_INTERVAL: Duration = Duration::from_secs(20);

/// Runs for as long as the API is served.
pub(super) async fn run(api: Weak<RestApi>) {
    loop {
        tokio::time::sleep(EXPIRY_INTERVAL).await;
        let Some(api) = api.upgrade() else { return };
        let state = api.server.state();
        long_work::run(state.count(DEFINITIONS) > 0, || {
            let kinds = api.server.kinds(&state);
            kinds.drop_unused_schemas();
            if let Ok(mut documents) = api.openapi.try_lock() {
                documents.drop_outdated(&kinds);
            }
        });
    }
}
