//! GatewayClass, Gateway and ListenerSet.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::well_known::SOURCE_RANGES;

use super::{ObjectReference, read_spec};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ClassSpec {
    pub(crate) controller_name: String,
    pub(crate) parameters_ref: Option<ObjectReference>,
}

/// The `spec` of a Gateway.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GatewaySpec {
    pub(crate) gateway_class_name: String,
    pub(crate) addresses: Vec<AddressSpec>,
    pub(crate) listeners: Vec<ListenerSpec>,
    pub(crate) allowed_listeners: AllowedObjects,
    pub(crate) infrastructure: InfrastructureSpec,
    pub(crate) tls: GatewayTlsSpec,
    pub(crate) default_scope: String,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ListenerSetSpec {
    pub(crate) parent_ref: ObjectReference,
    pub(crate) listeners: Vec<ListenerSpec>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AddressSpec {
    #[serde(rename = "type")]
    pub(crate) kind: String,
    pub(crate) value: String,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct InfrastructureSpec {
    pub(crate) labels: BTreeMap<String, String>,
    pub(crate) annotations: BTreeMap<String, String>,
    pub(crate) parameters_ref: Option<ObjectReference>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ListenerSpec {
    pub(crate) name: String,
    pub(crate) hostname: String,
    pub(crate) port: u16,
    pub(crate) protocol: String,
    pub(crate) tls: ListenerTlsSpec,
    pub(crate) allowed_routes: AllowedObjects,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ListenerTlsSpec {
    pub(crate) mode: String,
    pub(crate) certificate_refs: Vec<ObjectReference>,
    pub(crate) options: BTreeMap<String, String>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AllowedObjects {
    pub(crate) namespaces: AllowedNamespaces,
    pub(crate) kinds: Vec<ObjectReference>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AllowedNamespaces {
    pub(crate) from: String,
    pub(crate) selector: Option<Value>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct GatewayTlsSpec {
    pub(crate) backend: BackendTlsSpec,
    pub(crate) frontend: FrontendTlsSpec,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct BackendTlsSpec {
    pub(crate) client_certificate_ref: Option<ObjectReference>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct FrontendTlsSpec {
    pub(crate) default: PortTlsSpec,
    pub(crate) per_port: Vec<PortTlsOverride>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PortTlsOverride {
    pub(crate) port: u16,
    pub(crate) tls: PortTlsSpec,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PortTlsSpec {
    pub(crate) validation: Option<ClientValidationSpec>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ClientValidationSpec {
    pub(crate) ca_certificate_refs: Vec<ObjectReference>,
    pub(crate) mode: String,
}

/// A host that an object serves.
pub(crate) struct NamedHost {
    pub(crate) host: String,
    /// The Secret with its certificate, if that is in the object's own namespace.
    pub(crate) secret: Option<String>,
}

impl GatewaySpec {
    /// Reads a Gateway, or the listeners of a ListenerSet.
    #[must_use]
    pub fn from_object(gateway: &Object) -> Self {
        read_spec(gateway).unwrap_or_default()
    }

    /// The addresses that it asks for.
    #[must_use]
    pub fn requested_addresses(&self) -> Vec<&str> {
        self.addresses.iter().map(|address| address.value.as_str()).filter(|it| !it.is_empty()).collect()
    }

    /// Whether it may use the ports of the Ingresses. Not if it asks for an address or for source ranges,
    /// because only a Service of its own enforces those.
    #[must_use]
    pub fn can_share_ports(&self) -> bool {
        self.requested_addresses().is_empty() && !self.annotations().contains_key(SOURCE_RANGES)
    }

    /// The labels for its Service.
    #[must_use]
    pub fn labels(&self) -> &BTreeMap<String, String> {
        &self.infrastructure.labels
    }

    /// The annotations for its Service.
    #[must_use]
    pub fn annotations(&self) -> &BTreeMap<String, String> {
        &self.infrastructure.annotations
    }

    /// The host of each listener, with its first Secret if that is in this namespace.
    pub(crate) fn into_hosts(self, namespace: &str) -> Vec<NamedHost> {
        let is_own = |it: &ObjectReference| {
            it.is_core("Secret") && it.namespace.as_ref().is_none_or(|named| named == namespace)
        };
        let first_secret =
            |tls: ListenerTlsSpec| Some(tls.certificate_refs.into_iter().next().filter(is_own)?.name);
        self.listeners
            .into_iter()
            .map(|listener| NamedHost { host: listener.hostname, secret: first_secret(listener.tls) })
            .collect()
    }

    pub(crate) fn client_validation(&self, port: u16) -> Option<&ClientValidationSpec> {
        let FrontendTlsSpec { default, per_port } = &self.tls.frontend;
        per_port.iter().find(|it| it.port == port).map_or(default, |it| &it.tls).validation.as_ref()
    }
}
