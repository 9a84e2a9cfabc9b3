//! Answers the API server's questions about Ingresses and Gateways with the compiler that the ingress runs. So the
//! ingress may read exactly the certificates that it serves.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_apiserver::DecodedObjects;
use xebec_apiserver::ingress_rules::{GATEWAY_RESOURCES, IngressRules};
use xebec_ingress_routes::gateway::{GatewayObjects, GatewayResource, ReferenceLookup};
use xebec_ingress_routes::{annotation_warnings, service_warnings};
use xebec_model::ingress_class::IngressDialect;
use xebec_service_routes::ServiceCatalog;
use xebec_state::{Key, State};

type DecodedKind = DecodedObjects<Option<Arc<GatewayResource>>>;

#[derive(Default)]
pub(crate) struct BuiltInIngressRules {
    /// The objects of each of [`GATEWAY_RESOURCES`] at the last call. Only changed ones are decoded again.
    gateway_kinds: Mutex<[DecodedKind; GATEWAY_RESOURCES.len()]>,
}

impl IngressRules for BuiltInIngressRules {
    fn annotation_warnings(&self, ingress: &Object, dialect: IngressDialect) -> Vec<String> {
        annotation_warnings(ingress, dialect)
    }

    fn service_warnings(&self, service: &Object, dialect: IngressDialect) -> Vec<String> {
        service_warnings(service, dialect)
    }

    /// Runs the compiler without routes, and returns the Secrets that it asks for.
    fn gateway_certificates(&self, state: &State) -> BTreeSet<NamespacedName> {
        let mut kinds = self.gateway_kinds.lock().unwrap_or_else(PoisonError::into_inner);
        for (objects, resource) in kinds.iter_mut().zip(GATEWAY_RESOURCES) {
            objects.update(state, resource, |object| GatewayResource::from_object(object).map(Arc::new));
        }
        let lookup = RecordingLookup { state, secrets: RefCell::default() };
        let resources = kinds.iter().flat_map(DecodedObjects::values).filter_map(Option::as_deref);
        GatewayObjects::new(resources).compile(&ServiceCatalog::default(), &lookup);
        lookup.secrets.into_inner()
    }
}

/// Calls every Secret and bundle usable, so that the compiler skips no reference.
struct RecordingLookup<'a> {
    state: &'a State,
    secrets: RefCell<BTreeSet<NamespacedName>>,
}

impl ReferenceLookup for RecordingLookup<'_> {
    fn certificate_problem(&self, secret: &NamespacedName) -> Option<String> {
        self.secrets.borrow_mut().insert(secret.clone());
        None
    }

    fn ca_bundle(&self, _config_map: &(String, String)) -> Option<Arc<str>> {
        Some(Arc::default())
    }

    fn namespace(&self, name: &str) -> Option<Object> {
        Object::from_json(&self.state.get(&Key::new("namespaces", "", name))?.value).ok()
    }
}

#[cfg(test)]
mod tests {
    use xebec_apiserver::fake::FakeApiServer;
    use xebec_apiserver::{ApiServer, ApiServerSettings, MASTERS_GROUP, RequestContext, Target, User};
    use xebec_json::json;
    use xebec_kinds::resource_table;

    use super::*;

    #[tokio::test]
    async fn only_an_ingress_of_ours_gets_warnings_about_its_annotations() {
        let settings = ApiServerSettings {
            ingress_rules: Some(Arc::new(BuiltInIngressRules::default())),
            ..ApiServerSettings::default()
        };
        let api = ApiServer::new(FakeApiServer::new().await.store, settings);
        let ingresses = Target::collection(resource_table::resolve("ingresses").expect("a kind"), "default");
        let admin = User { name: "admin".into(), groups: vec![MASTERS_GROUP.into()], ..User::default() };
        let warnings = async |class: &str| {
            let annotations = json!({"nginx.ingress.kubernetes.io/load-balance": "ewma", "nginx.ingress.kubernetes.io/stream-snippet": "basic"});
            let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
            let ingress =
                Object::from_typed(&json!({"metadata": {"name": class, "annotations": annotations},
                "spec": {"ingressClassName": class, "defaultBackend": backend}}));
            let context = RequestContext::new(admin.clone(), "test".into());
            api.create(&context, &ingresses, ingress).await.expect("created");
            context.warnings.take()
        };
        assert_eq!(warnings("nginx").await, [""; 0]);
        let [refusal, other]: [String; 2] = warnings("xebec").await.try_into().expect("two warnings");
        assert!(refusal.contains("/stream-snippet restricts access") && refusal.contains("403"), "{refusal}");
        assert!(other.contains("/load-balance has no effect"), "{other}");
    }
}
