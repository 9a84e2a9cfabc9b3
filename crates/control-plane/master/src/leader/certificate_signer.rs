//! Signs the approved CertificateSigningRequests of the built-in signers.

use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_apiserver::certificate_request::{NODE_SERVING_SIGNER, SIGNERS};
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{RequestContext, Target};
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_model::certificate_signing_request::{spec, status};
use xebec_model::condition;
use xebec_state::State;

use crate::leader::{LeaderContext, LeaderTerm};
use crate::pki::ReservedAddresses;

const REQUESTS: &str = "certificates.k8s.io/certificatesigningrequests";
/// The pause after each look at the state, so that other writes rarely wake this loop.
const PAUSE: Duration = Duration::from_millis(250);

/// Signs requests until the term ends.
pub(crate) async fn run(term: LeaderTerm) {
    let mut revisions = term.context.revisions.clone();
    let mut done = 0;
    loop {
        let state = term.context.api.state();
        let is_done = state.changed_at(REQUESTS) <= done || answer_changed(&term, &state, done).await;
        if is_done {
            done = state.revision();
        }
        drop(state);
        tokio::time::sleep(PAUSE).await;
        if is_done && revisions.changed().await.is_err() {
            return;
        }
    }
}

/// Answers the requests that changed after a revision. Returns whether every write succeeded.
async fn answer_changed(term: &LeaderTerm, state: &State, revision: u64) -> bool {
    let changed = state.list(REQUESTS, None).filter(|(_, _, entry)| entry.revision > revision);
    let requests: Vec<Object> =
        changed.filter_map(|(_, _, entry)| decode_entry(entry)).filter(is_due).collect();
    let row = resource_table::by_storage_name(REQUESTS).expect("a built-in kind");
    let context = RequestContext::system("certificate-signer", term.number);
    let mut is_done = true;
    for request in requests {
        let target = Target::object(row, "", request.name()).subresource("status");
        let answered = answer(request, &term.context);
        if let Err(error) = term.context.api.update(&context, &target, answered).await {
            tracing::debug!(request = target.name, %error, "failed to store a certificate; will retry");
            is_done = false;
        }
    }
    is_done
}

fn is_due(request: &Object) -> bool {
    SIGNERS.contains(&spec::SIGNER_NAME.get(request))
        && condition::is_true(request, "Approved")
        && ["Denied", "Failed"].iter().all(|verdict| condition::find(request, verdict).is_none())
        && status::CERTIFICATE.text(request).is_empty()
}

/// The request with its certificate, or with the condition `Failed`.
fn answer(mut request: Object, leader: &LeaderContext) -> Object {
    let ports = [(leader.masters)(), (leader.peers)()].concat();
    let reserved = ReservedAddresses::new(&ports, &[leader.settings.service_cidr, leader.settings.pod_cidr])
        .with_api_names(&leader.settings.api_names);
    let keys = leader.keys.borrow().clone();
    let is_server = spec::SIGNER_NAME.get(&request) == NODE_SERVING_SIGNER;
    let authority = if is_server { keys.server_authority() } else { keys.authority() };
    match authority.sign_requested(&request, &reserved, leader.clock.now()) {
        Ok(pem) => status::CERTIFICATE.set(&mut request, pem.as_bytes()),
        Err(message) => {
            let failed = json!({"type": "Failed", "status": "True", "reason": "SignerValidationFailure", "message": message});
            status::CONDITIONS.push(&mut request, failed);
        }
    }
    request
}
