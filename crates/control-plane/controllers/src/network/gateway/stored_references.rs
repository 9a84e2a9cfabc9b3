//! Reads the Secrets and ConfigMaps that the Gateway API names. Each is checked once in a pass, however many
//! objects name it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_ingress_routes::gateway::{BUNDLE_KEY, ReferenceLookup};
use xebec_model::config_map;
use xebec_user_certificates::{ca_certificates, key_pair_of_secret};

use crate::network::ingress::is_tls_secret;
use crate::resources::{CONFIG_MAPS, NAMESPACES, SECRETS};
use crate::view::ClusterView;

/// The limit for the bundles of a namespace, which every ingress pod holds.
const MAX_NAMESPACE_BYTES: usize = 1 << 20;

pub(super) struct StoredReferences<'a> {
    view: &'a dyn ClusterView,
    secret_problems: RefCell<BTreeMap<NamespacedName, Option<String>>>,
    bundles: RefCell<BTreeMap<NamespacedName, Option<Arc<str>>>>,
    /// The size of the accepted bundles, by namespace.
    bundle_bytes: RefCell<BTreeMap<String, usize>>,
}

impl<'a> StoredReferences<'a> {
    pub(super) fn new(view: &'a dyn ClusterView) -> Self {
        Self {
            view,
            secret_problems: RefCell::default(),
            bundles: RefCell::default(),
            bundle_bytes: RefCell::default(),
        }
    }

    pub(super) fn used_bundles(&self) -> Vec<(NamespacedName, Arc<str>)> {
        self.bundles
            .borrow()
            .iter()
            .filter_map(|(name, bundle)| Some((name.clone(), bundle.clone()?)))
            .collect()
    }
}

impl ReferenceLookup for StoredReferences<'_> {
    fn certificate_problem(&self, key @ (namespace, name): &NamespacedName) -> Option<String> {
        let check = || match self.view.get(SECRETS, namespace, name).filter(is_tls_secret) {
            Some(secret) => {
                key_pair_of_secret(&secret).err().map(|error| format!("{error}: {}", error.cure()))
            }
            None => Some(format!("create it in namespace {namespace}, with the type kubernetes.io/tls")),
        };
        self.secret_problems.borrow_mut().entry(key.clone()).or_insert_with(check).clone()
    }

    fn ca_bundle(&self, key @ (namespace, name): &NamespacedName) -> Option<Arc<str>> {
        let read = || {
            let stored = self.view.get(CONFIG_MAPS, namespace, name)?;
            let bundle = bundle_of(&stored);
            let mut totals = self.bundle_bytes.borrow_mut();
            let total = totals.entry(namespace.clone()).or_default();
            if *total + bundle.len() > MAX_NAMESPACE_BYTES || ca_certificates(bundle).next().is_none() {
                return None;
            }
            *total += bundle.len();
            Some(bundle.into())
        };
        self.bundles.borrow_mut().entry(key.clone()).or_insert_with(read).clone()
    }

    fn namespace(&self, name: &str) -> Option<Object> {
        self.view.get(NAMESPACES, "", name)
    }
}

fn bundle_of(config_map: &Object) -> &str {
    config_map::DATA.get(config_map).text(BUNDLE_KEY)
}

/// Whether a ConfigMap has a bundle, or had one before its change.
pub(super) fn is_bundle_change(view: &dyn ClusterView, config_map: &Object) -> bool {
    let had_one = || {
        view.previous(CONFIG_MAPS, config_map.namespace(), config_map.name())
            .is_some_and(|it| !bundle_of(&it).is_empty())
    };
    !bundle_of(config_map).is_empty() || had_one()
}
