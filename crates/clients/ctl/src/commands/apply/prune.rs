//! `apply --prune`: deletes objects that an earlier `apply` created and that the manifests no longer contain.
//! Only namespaces that occur in the manifests are searched, and only objects that match `-l`.

use std::collections::BTreeSet;

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::{LAST_APPLIED, Object};
use xebec_client::{DeleteParams, ListParams, Reason};
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;

use crate::cli::dry_run::DryRunArgs;
use crate::cli::selectors;
use crate::output::warning;
use crate::session::Session;

/// The kinds that are pruned unless `--prune-allowlist` names others. The list is kubectl's.
const DEFAULT_KINDS: &[(&str, &str)] = &[
    ("v1", "ConfigMap"),
    ("v1", "Endpoints"),
    ("v1", "PersistentVolumeClaim"),
    ("v1", "Pod"),
    ("v1", "ReplicationController"),
    ("v1", "Secret"),
    ("v1", "Service"),
    ("batch/v1", "Job"),
    ("batch/v1", "CronJob"),
    ("networking.k8s.io/v1", "Ingress"),
    ("apps/v1", "DaemonSet"),
    ("apps/v1", "Deployment"),
    ("apps/v1", "ReplicaSet"),
    ("apps/v1", "StatefulSet"),
    ("v1", "Namespace"),
    ("v1", "PersistentVolume"),
];

/// Options of `apply --prune`.
#[derive(Args)]
pub(crate) struct PruneArgs {
    /// Delete previously applied objects that are no longer in the manifests; requires -l or --all
    #[arg(long)]
    pub(crate) prune: bool,
    /// Prune objects regardless of their labels
    #[arg(long, conflicts_with = "selector")]
    pub(crate) all: bool,
    /// Apply and prune only objects with these labels
    #[arg(short = 'l', long, value_parser = selectors::parse_labels)]
    pub(crate) selector: Option<String>,
    /// Prune only these kinds, such as apps/v1/Deployment or core/v1/ConfigMap
    #[arg(long, value_name = "GROUP/VERSION/KIND", value_delimiter = ',')]
    pub(crate) prune_allowlist: Vec<String>,
}

/// What to prune. It is validated before anything is applied.
pub(super) struct Pruner {
    kinds: Vec<&'static Resource>,
    selector: String,
    applied_uids: BTreeSet<String>,
    applied_namespaces: BTreeSet<String>,
}

impl Pruner {
    /// Returns `None` without `--prune`.
    ///
    /// # Errors
    /// `--prune` without `-l` or `--all`, or an unknown kind in the allowlist.
    pub(super) async fn new(session: &Session, args: &PruneArgs) -> Result<Option<Self>> {
        let mut kinds = Vec::new();
        for text in &args.prune_allowlist {
            kinds.push(parse_kind(session, text).await?);
        }
        if !args.prune {
            return Ok(None);
        }
        if !args.all && args.selector.is_none() {
            bail!(
                "--prune deletes objects: select them with -l SELECTOR, or use --all for all applied objects"
            );
        }
        let default = || {
            DEFAULT_KINDS.iter().filter_map(|(api_version, kind)| resource_table::by_kind(api_version, kind))
        };
        if kinds.is_empty() && session.namespace_is_forced {
            warning(
                "--prune also deletes Namespaces and PersistentVolumes, regardless of -n: restrict the \
                 kinds with --prune-allowlist",
            );
        }
        Ok(Some(Self {
            kinds: if kinds.is_empty() { default().map(AsRef::as_ref).collect() } else { kinds },
            selector: args.selector.clone().unwrap_or_default(),
            applied_uids: BTreeSet::new(),
            applied_namespaces: BTreeSet::new(),
        }))
    }

    /// Protects an object that was just applied.
    pub(super) fn keep(&mut self, resource: &Resource, object: &Object) {
        self.applied_uids.insert(object.uid().to_owned());
        if resource.namespaced {
            self.applied_namespaces.insert(object.namespace().to_owned());
        }
    }

    /// Deletes the remaining objects and returns them.
    pub(super) async fn prune(
        &self,
        session: &Session,
        dry_run: DryRunArgs,
    ) -> Result<Vec<(&'static Resource, Object)>> {
        let mut pruned = Vec::new();
        let params = ListParams { label_selector: self.selector.clone(), ..ListParams::default() };
        let (namespaced, cluster_scoped): (Vec<&'static Resource>, Vec<_>) =
            self.kinds.iter().copied().partition(|resource| resource.namespaced);
        let scopes = self
            .applied_namespaces
            .iter()
            .flat_map(|namespace| namespaced.iter().map(move |resource| (namespace.as_str(), *resource)));
        for (namespace, resource) in scopes.chain(cluster_scoped.iter().map(|resource| ("", *resource))) {
            for object in session.client.list(resource, namespace, &params).await?.items {
                if object.annotation(LAST_APPLIED).is_none() || self.applied_uids.contains(object.uid()) {
                    continue;
                }
                if !dry_run.is_client() {
                    let by_uid = DeleteParams { uid: object.uid().to_owned(), ..DeleteParams::default() };
                    match session.client.delete(resource, namespace, object.name(), &by_uid).await {
                        Ok(_) => {}
                        Err(error) if error.reason == Reason::NotFound => continue,
                        Err(error) => return Err(error.into()),
                    }
                }
                pruned.push((resource, object));
            }
        }
        Ok(pruned)
    }
}

/// Parses GROUP/VERSION/KIND, such as `apps/v1/Deployment`. The core group is written `core`.
async fn parse_kind(session: &Session, text: &str) -> Result<&'static Resource> {
    let parts: Vec<&str> = text.split('/').collect();
    let [group, version, kind] = parts.as_slice() else {
        bail!(
            "--prune-allowlist {text:?}: expected GROUP/VERSION/KIND, such as apps/v1/Deployment or \
             core/v1/ConfigMap"
        );
    };
    let api_version =
        if matches!(*group, "core" | "") { (*version).to_owned() } else { format!("{group}/{version}") };
    session.find_kind(&api_version, kind).await?.ok_or_else(|| {
        anyhow!("--prune-allowlist {text:?}: unknown kind: `xctl api-resources` lists all kinds")
    })
}
