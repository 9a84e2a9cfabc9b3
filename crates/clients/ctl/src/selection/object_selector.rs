//! Selects the objects of a command by name, by manifest, by label or field, or all of a kind.

use anyhow::{Result, anyhow, bail};
use clap::Args;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::selector::LabelSelector;
use xebec_client::ListParams;
use xebec_kinds::resource::Resource;

use crate::cli::selectors;
use crate::manifest::{self, ManifestArgs};
use crate::output::error_hints::is_forbidden;
use crate::session::Session;

/// The options that select objects without naming them.
#[derive(Args, Clone, Default)]
pub(crate) struct ObjectSelector {
    #[command(flatten)]
    pub(crate) files: ManifestArgs,
    /// Select objects by label, such as app=web
    #[arg(short = 'l', long, value_parser = selectors::parse_labels)]
    pub(crate) selector: Option<String>,
    /// Select objects by field, such as status.phase=Failed
    #[arg(long, value_parser = selectors::parse_fields)]
    pub(crate) field_selector: Option<String>,
    /// Select all objects of the kind in the namespace
    #[arg(long)]
    pub(crate) all: bool,
    /// Select in all namespaces; requires -l, --field-selector or --all
    #[arg(short = 'A', long)]
    pub(crate) all_namespaces: bool,
}

impl ObjectSelector {
    /// Returns whether objects are selected by a query and not by name.
    fn has_query(&self) -> bool {
        self.all || self.selector.is_some() || !self.fields().is_empty()
    }

    fn fields(&self) -> &str {
        self.field_selector.as_deref().unwrap_or_default()
    }
}

/// An object's kind, namespace and name.
pub(crate) struct ObjectRef {
    pub(crate) resource: &'static Resource,
    pub(crate) namespace: String,
    pub(crate) name: String,
}

/// A named object, or an object from a list response.
enum SelectedObject {
    Named(ObjectRef),
    Found(&'static Resource, Object),
}

/// Resolves the selected objects without checking that named objects exist. An invalid document, or a
/// forbidden kind among several, yields its error in place.
///
/// # Errors
/// An unknown kind, names together with `-l` or `--all`, or neither of them.
pub(crate) async fn resolve_targets(
    session: &Session,
    words: &[String],
    object_selector: &ObjectSelector,
) -> Result<Vec<Result<ObjectRef, String>>> {
    let target = |selected: SelectedObject| match selected {
        SelectedObject::Named(target) => target,
        SelectedObject::Found(resource, object) => object_ref(resource, &object),
    };
    let selected = select_objects(session, words, object_selector).await?;
    Ok(selected.into_iter().map(|it| it.map(target)).collect())
}

/// Fetches the selected objects.
///
/// # Errors
/// As [`resolve_targets`]; also an invalid document or a missing object.
pub(crate) async fn fetch_objects(
    session: &Session,
    words: &[String],
    object_selector: &ObjectSelector,
) -> Result<Vec<(&'static Resource, Object)>> {
    let mut objects = Vec::new();
    for selected in select_objects(session, words, object_selector).await? {
        objects.push(match selected.map_err(|error| anyhow!(error))? {
            SelectedObject::Found(resource, object) => (resource, object),
            SelectedObject::Named(ObjectRef { resource, namespace, name }) => {
                (resource, session.client.get(resource, &namespace, &name).await?)
            }
        });
    }
    Ok(objects)
}

async fn select_objects(
    session: &Session,
    words: &[String],
    object_selector: &ObjectSelector,
) -> Result<Vec<Result<SelectedObject, String>>> {
    if !object_selector.files.is_empty() {
        if !object_selector.fields().is_empty() {
            bail!("-f cannot be combined with --field-selector: use -l, or name a kind");
        }
        let labels = LabelSelector::parse(object_selector.selector.as_deref().unwrap_or_default())?;
        let named = |(resource, object): (&'static Resource, Object)| {
            SelectedObject::Named(object_ref(resource, &object))
        };
        let mut documents = manifest::read_documents(session, &object_selector.files).await?;
        documents.retain(|document| document.as_ref().ok().is_none_or(|(_, object)| labels.matches(object)));
        return Ok(documents.into_iter().map(|document| document.map(named)).collect());
    }
    // An empty shell variable must not widen a query. Beside names or files, it has nothing to widen.
    if object_selector.has_query() && object_selector.field_selector.as_deref() == Some("") {
        bail!("--field-selector is empty: write one such as status.phase=Failed, or leave the option out");
    }
    if object_selector.all_namespaces && !object_selector.has_query() {
        bail!("-A requires -l, --field-selector or --all: a name is only unique within a namespace");
    }
    let mut selected = Vec::new();
    let args = session.resource_args(words).await?;
    let has_several_kinds = args.len() > 1;
    for arg in args {
        let resource = arg.resource;
        match (arg.names.is_empty(), object_selector.has_query()) {
            (false, false) => {
                let namespace = session.namespace_for(resource);
                let named = arg.names.into_iter().map(|name| ObjectRef {
                    resource,
                    namespace: namespace.to_owned(),
                    name,
                });
                selected.extend(named.map(|target| Ok(SelectedObject::Named(target))));
            }
            (true, true) => match list_matching(session, resource, object_selector).await {
                Ok(found) => {
                    selected.extend(found.into_iter().map(|it| Ok(SelectedObject::Found(resource, it))))
                }
                Err(error) if has_several_kinds && is_forbidden(&error) => {
                    selected.push(Err(error.to_string()))
                }
                Err(error) => return Err(error),
            },
            (true, false) => bail!("specify the {} by name, or use -l SELECTOR or --all", resource.plural()),
            (false, true) => bail!("names cannot be combined with -l, --field-selector or --all"),
        }
    }
    Ok(selected)
}

fn object_ref(resource: &'static Resource, object: &Object) -> ObjectRef {
    ObjectRef { resource, namespace: object.namespace().to_owned(), name: object.name().to_owned() }
}

async fn list_matching(
    session: &Session,
    resource: &'static Resource,
    object_selector: &ObjectSelector,
) -> Result<Vec<Object>> {
    let namespace = if object_selector.all_namespaces { "" } else { session.namespace_for(resource) };
    let params = ListParams {
        label_selector: object_selector.selector.clone().unwrap_or_default(),
        field_selector: object_selector.fields().to_owned(),
        ..ListParams::default()
    };
    Ok(session.client.list(resource, namespace, &params).await?.items)
}
