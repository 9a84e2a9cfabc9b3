//! `autoscale`: creates a HorizontalPodAutoscaler for a workload.

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;

use crate::cli::dry_run_output::{ChangePrinter, DryRunOutputArgs};
use crate::output::Output;
use crate::selection::object_selector::{self, ObjectRef, ObjectSelector};
use crate::selection::resource_arg;
use crate::session::Session;

/// Arguments of `autoscale`.
#[derive(Args)]
pub(crate) struct AutoscaleArgs {
    /// TYPE NAME… or TYPE/NAME…
    #[arg(required_unless_present = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) object_selector: ObjectSelector,
    /// The lowest number of replicas
    #[arg(long, default_value_t = 1)]
    pub(crate) min: u32,
    /// The highest number of replicas
    #[arg(long)]
    pub(crate) max: u32,
    /// The CPU use of each pod to steer to, such as 70% of its request or 500m (default: 80%)
    #[arg(long, value_name = "TARGET")]
    pub(crate) cpu: Option<String>,
    /// The same as --cpu PERCENT%
    #[arg(long, value_name = "PERCENT", conflicts_with = "cpu")]
    pub(crate) cpu_percent: Option<u32>,
    /// The memory use of each pod to steer to, such as 70% of its request or 200Mi
    #[arg(long, value_name = "TARGET")]
    pub(crate) memory: Option<String>,
    /// The autoscaler's name (default: the workload's name)
    #[arg(long)]
    pub(crate) name: Option<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Creates an autoscaler for each named workload.
pub(crate) async fn run(session: &Session, args: &AutoscaleArgs, out: &mut Output) -> Result<()> {
    let session = &args.output_args.dry_run.writing_session(session);
    let autoscalers = resource_arg::resolve_kind("horizontalpodautoscalers")?;
    let mut printer = ChangePrinter::default();
    for target in object_selector::resolve_targets(session, &args.words, &args.object_selector).await? {
        let ObjectRef { resource, namespace, name } = target.map_err(|error| anyhow!(error))?;
        if !resource.has_subresource("scale") {
            bail!("{} cannot be autoscaled: they have no number of replicas", resource.plural());
        }
        let workload = session.client.get(resource, &namespace, &name).await?;
        let mut autoscaler = build_autoscaler(resource, &workload, args)?;
        if !args.output_args.dry_run.is_client() {
            autoscaler = session.client.create(autoscalers, &autoscaler).await?;
        }
        printer.print_change(&args.output_args, autoscalers, autoscaler, "autoscaled", out)?;
    }
    Ok(())
}

fn build_autoscaler(resource: &Resource, workload: &Object, args: &AutoscaleArgs) -> Result<Object> {
    let cpu = args.cpu.clone().or(args.cpu_percent.map(|percent| format!("{percent}%")));
    let targets = [("cpu", "m", &cpu), ("memory", "Mi", &args.memory)].into_iter();
    let metrics =
        targets.filter_map(|(name, unit, target)| Some(resource_metric(name, unit, target.as_ref()?)));
    Ok(Object::from_typed(&json!({
        "apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": args.name.as_deref().unwrap_or(workload.name()), "namespace": workload.namespace()},
        "spec": {
            "scaleTargetRef": {"apiVersion": resource.api_version(), "kind": resource.kind(), "name": workload.name()},
            "minReplicas": args.min, "maxReplicas": args.max, "metrics": metrics.collect::<Result<Vec<_>>>()?,
        },
    })))
}

/// As in kubectl, a number without a unit has `default_unit`.
fn resource_metric(name: &str, default_unit: &str, text: &str) -> Result<Value> {
    let target = match text.strip_suffix('%') {
        Some(percent) => {
            percent.parse::<u32>().ok().map(|it| json!({"type": "Utilization", "averageUtilization": it}))
        }
        None => {
            let unit = if text.parse::<f64>().is_ok() { default_unit } else { "" };
            let amount = Quantity::parse(&format!("{text}{unit}")).ok();
            amount.map(|amount| json!({"type": "AverageValue", "averageValue": amount.to_string()}))
        }
    };
    let hint = || {
        anyhow!("--{name} {text}: expected a percentage such as 70%, or an amount such as 200{default_unit}")
    };
    Ok(json!({"type": "Resource", "resource": {"name": name, "target": target.ok_or_else(hint)?}}))
}
