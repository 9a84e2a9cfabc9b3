//! `scale`: sets the number of replicas.

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_ctl_core::workloads::set_replicas;
use xebec_model::scale;

use crate::output::Output;
use crate::selection::object_selector::{self, ObjectRef, ObjectSelector};
use crate::session::{Session, reference};

/// Arguments of `scale`.
#[derive(Args)]
pub(crate) struct ScaleArgs {
    /// TYPE NAME… or TYPE/NAME…
    #[arg(required_unless_present = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
    /// The new number of replicas
    #[arg(long)]
    pub(crate) replicas: u32,
    /// Scale only if this is the current number of replicas
    #[arg(long)]
    pub(crate) current_replicas: Option<u32>,
}

/// Sets the replicas through the `scale` subresource.
pub(crate) async fn run(session: &Session, args: &ScaleArgs, out: &mut Output) -> Result<()> {
    for target in object_selector::resolve_targets(session, &args.words, &args.object_selector).await? {
        let ObjectRef { resource, namespace, name } = target.map_err(|error| anyhow!(error))?;
        if !resource.has_subresource("scale") {
            bail!(
                "{} cannot be scaled: only deployments, replicasets and statefulsets can",
                resource.plural()
            );
        }
        if let Some(expected) = args.current_replicas {
            let scale = session.client.get_subresource(resource, &namespace, &name, "scale").await?;
            let current = u64::try_from(scale::spec::REPLICAS.get(&scale)).unwrap_or_default();
            if current != u64::from(expected) {
                bail!("{} has {current} replicas, not {expected}", reference(resource, &name));
            }
        }
        set_replicas(&session.in_namespace(&namespace), resource, &name, args.replicas).await?;
        out.line(format!("{} scaled", reference(resource, &name)))?;
    }
    Ok(())
}
