//! `describe`: prints the details and the events of objects. It never prints the values of Secrets.

mod claim;
mod container;
mod events;
mod generic;
mod ingress;
mod job;
mod namespace;
mod node;
mod page;
mod pod;
mod service;
mod volumes;
mod workload;

use anyhow::{Result, bail};
use clap::{ArgAction, Args};
use xebec_apimachinery::object::Object;
use xebec_client::{ListParams, Reason};
use xebec_kinds::resource::Resource;

use crate::manifest::ManifestArgs;
use crate::output::Output;
use crate::output::error_hints::is_forbidden;
use crate::selection::object_selector::{self, ObjectSelector};
use crate::session::Session;
use page::DescriptionPage;

/// Arguments of `describe`.
#[derive(Args)]
pub(crate) struct DescribeArgs {
    /// TYPE, TYPE NAME… or TYPE/NAME…; a name may be a prefix
    #[arg(required_unless_present = "filename", conflicts_with = "filename", value_name = "RESOURCE")]
    pub(crate) words: Vec<String>,
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    /// Select objects by label, such as app=web
    #[arg(short = 'l', long, default_value = "")]
    pub(crate) selector: String,
    /// Include all namespaces
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
    /// Include events
    #[arg(long, default_value_t = true, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub(crate) show_events: bool,
}

/// Describes each selected object.
pub(crate) async fn run(session: &Session, args: &DescribeArgs, out: &mut Output) -> Result<()> {
    let objects = fetch_objects(session, args).await?;
    if objects.is_empty() {
        bail!("no matching objects found: check the arguments with `xctl get`");
    }
    for (index, (resource, object)) in objects.iter().enumerate() {
        if index > 0 {
            out.line("\n")?;
        }
        out.styled_line(describe_object(session, args, resource, object).await?.trim_end())?;
    }
    Ok(())
}

async fn fetch_objects(session: &Session, args: &DescribeArgs) -> Result<Vec<(&'static Resource, Object)>> {
    if !args.files.is_empty() {
        let selector = ObjectSelector { files: args.files.clone(), ..ObjectSelector::default() };
        return object_selector::fetch_objects(session, &[], &selector).await;
    }
    let mut objects = Vec::new();
    for arg in session.resource_args(&args.words).await? {
        let resource = arg.resource;
        if arg.names.is_empty() {
            let namespace = if args.all_namespaces { "" } else { session.namespace_for(resource) };
            let params = ListParams { label_selector: args.selector.clone(), ..ListParams::default() };
            let found = session.client.list(resource, namespace, &params).await?.items;
            objects.extend(found.into_iter().map(|object| (resource, object)));
        }
        for name in &arg.names {
            let found = find_by_name_prefix(session, resource, name).await?;
            objects.extend(found.into_iter().map(|object| (resource, object)));
        }
    }
    Ok(objects)
}

/// Finds the object of this name, or else all objects whose names start with it.
async fn find_by_name_prefix(
    session: &Session,
    resource: &'static Resource,
    name: &str,
) -> Result<Vec<Object>> {
    let namespace = session.namespace_for(resource);
    let error = match session.client.get(resource, namespace, name).await {
        Ok(object) => return Ok(vec![object]),
        Err(error) if error.reason == Reason::NotFound => error,
        Err(error) => return Err(error.into()),
    };
    let mut matching = session.list(resource, namespace).await?;
    matching.retain(|object| object.name().starts_with(name));
    if matching.is_empty() { Err(error.into()) } else { Ok(matching) }
}

async fn describe_object(
    session: &Session,
    args: &DescribeArgs,
    resource: &'static Resource,
    object: &Object,
) -> Result<String> {
    let mut page = DescriptionPage::default();
    match (resource.group(), resource.kind()) {
        ("", "Pod") => pod::describe(object, &mut page),
        ("", "Node") => node::describe(object, &node::list_pods(session, object).await?, &mut page),
        ("", "Service") => {
            service::describe(object, &service::list_endpoint_slices(session, object).await?, &mut page)
        }
        ("networking.k8s.io", "Ingress") => {
            ingress::describe(object, &ingress::fetch_backends(session, object).await?, &mut page);
        }
        ("", "Namespace") => {
            namespace::describe(object, &namespace::list_limits(session, object).await?, &mut page);
        }
        ("", "PersistentVolumeClaim") => {
            claim::describe(object, &claim::list_pods_using(session, object).await?, &mut page)
        }
        ("batch", "Job") => job::describe_job(object, &mut page),
        ("batch", "CronJob") => job::describe_cron_job(object, &mut page),
        ("apps", "Deployment" | "ReplicaSet" | "DaemonSet" | "StatefulSet") => {
            workload::describe(object, &workload::list_replica_sets(session, object).await?, &mut page)
        }
        _ => generic::describe(object, &mut page),
    }
    if args.show_events {
        match events::list_events(session, object).await {
            Ok(events) => events::describe(&events, (session.now)(), &mut page),
            // As in kubectl, the permission for the object is enough.
            Err(error) if is_forbidden(&error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(page.finish())
}
