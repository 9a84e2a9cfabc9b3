//! Explains an APIService: why the masters cannot reach its server.

use xebec_apimachinery::object::Object;
use xebec_kinds::resource_table::serves_version;
use xebec_model::api_service::spec;
use xebec_model::{ConditionStatus, condition};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::explanation::Explanation;
use crate::kinds::service;
use crate::wording::{inline_message, since};

/// Explains the state of an APIService.
pub(crate) fn explain(facts: &ClusterFacts, api: &Object) -> Explanation {
    let Some(available) = condition::find(api, "Available") else {
        return Explanation::unhealthy(api, "has not been checked yet.").fix("Check again in a few seconds.");
    };
    let since = since(condition::LAST_TRANSITION_TIME.text(available), facts.now);
    if condition::STATUS.is(available, ConditionStatus::True) {
        return Explanation::healthy(api, format!("is healthy: it has been available{since}."));
    }
    let message = inline_message(condition::MESSAGE.get(available));
    let outage = Explanation::unhealthy(api, format!("has been unavailable{since}: {message}."));
    let delete = facts.command("", format!("delete apiservice {}", api.name()));
    add_cause(facts, api, condition::REASON.get(available), outage)
        .fix(format!("If the API is no longer needed, run {delete}."))
}

/// Explains the first APIService that fails discovery. Invalid ones and built-in versions never do.
pub(crate) fn explain_first_outage(facts: &ClusterFacts) -> Option<Explanation> {
    let is_down = |api: &&Object| {
        condition::find(api, "Available").is_some_and(|it| {
            !condition::STATUS.is(it, ConditionStatus::True) && condition::REASON.get(it) != "Invalid"
        })
    };
    let is_built_in = |api: &Object| serves_version(spec::GROUP.get(api), spec::VERSION.get(api));
    facts.objects("APIService").filter(|api| !is_built_in(api)).find(is_down).map(|api| explain(facts, api))
}

fn add_cause(facts: &ClusterFacts, api: &Object, reason: &str, outage: Explanation) -> Explanation {
    let [namespace, name] = [spec::service::NAMESPACE, spec::service::NAME].map(|field| field.get(api));
    if reason == "MissingEndpoints"
        && let Some(backend) = facts.find("Service", namespace, name)
        && let cause = service::explain_endpoints(facts, backend, None)
        && !cause.is_healthy()
    {
        return outage.caused_by(cause);
    }
    let on_service = |verb: &str| facts.command(namespace, format!("{verb} service/{name}"));
    outage.fix(match reason {
        "ServiceNotFound" => format!("Create the Service {namespace}/{name}, or correct spec.service."),
        "ServicePortError" => format!("Set spec.service.port to a port that {} shows.", on_service("get")),
        "MissingEndpoints" => format!("Run {} to see why it has no ready pod.", on_service("why")),
        "Invalid" => format!("Correct it with `xctl edit apiservice {}`.", api.name()),
        _ => format!(
            "Check that spec.caBundle verifies a certificate for {name}.{namespace}.svc, and read {}.",
            on_service("logs")
        ),
    })
}
