//! Finds the kind and the namespace of each document of a manifest.

use xebec_apimachinery::object::Object;
use xebec_kinds::manifest::ParsedDocument;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_model::object::{self, metadata};

use crate::Session;

/// Looks up the kind of a document and sets its namespace.
pub async fn resolve_document(
    session: &Session,
    parsed: ParsedDocument,
) -> Result<(&'static Resource, Object), String> {
    let (position, mut object) = parsed.map_err(|(position, message)| format!("{position}: {message}"))?;
    for field in [object::API_VERSION, object::KIND] {
        if field.get(&object).is_empty() {
            let field = field.name();
            let found = object.as_map().keys().find(|key| *key != field && key.eq_ignore_ascii_case(field));
            let hint = found
                .map(|found| format!(" (found {found:?}, but field names are case-sensitive)"))
                .unwrap_or_default();
            return Err(format!("{position}: {field}: missing{hint}"));
        }
    }
    session.custom_kinds.add_defined_by(&object);
    let found = session.find_kind(object.api_version(), object.kind()).await;
    let resource = found.map_err(|error| format!("{position}: {error}"))?.ok_or_else(|| {
        let version = object.api_version();
        let kind = object.kind();
        format!("{position}: unknown kind {kind:?} in {version:?}: {}", suggest_kind(version, kind))
    })?;
    set_namespace(session, resource, &mut object).map_err(|message| format!("{position}: {message}"))?;
    Ok((resource, object))
}

/// Suggests the correct version or spelling for an unknown kind.
fn suggest_kind(version: &str, kind: &str) -> String {
    let has_same_name = |resource: &&Resource| resource.kind().eq_ignore_ascii_case(kind);
    let mut similar = resource_table::all().iter().map(AsRef::as_ref).filter(has_same_name);
    let in_version = similar.clone().find(|resource| resource.api_version().eq_ignore_ascii_case(version));
    match in_version.or_else(|| similar.next()) {
        Some(resource) if resource.kind() == kind => format!("its apiVersion is {}", resource.api_version()),
        Some(resource) if resource.api_version() == version => format!("use {:?}", resource.kind()),
        Some(resource) => {
            format!("use {:?}, whose apiVersion is {}", resource.kind(), resource.api_version())
        }
        None => "`xctl api-resources` lists all kinds".to_owned(),
    }
}

fn set_namespace(session: &Session, resource: &Resource, object: &mut Object) -> Result<(), String> {
    if !resource.namespaced {
        metadata::NAMESPACE.remove(object);
        return Ok(());
    }
    match object.namespace() {
        "" => metadata::NAMESPACE.set(object, &session.namespace),
        named if session.namespace_is_forced && named != session.namespace => {
            return Err(format!("metadata.namespace: {named:?} does not match -n {:?}", session.namespace));
        }
        _ => {}
    }
    Ok(())
}
