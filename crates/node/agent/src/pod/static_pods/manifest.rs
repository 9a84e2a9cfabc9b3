//! Turns the file of a static pod into the object that the API server would have stored. Pure.

use sha2::{Digest as _, Sha256};
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_files::text_file;
use xebec_json::{Value, json};
use xebec_kinds::admission::pod_level_resources;
use xebec_kinds::resource::Resource;
use xebec_kinds::{decoding, resource_table};
use xebec_model::{object, pod};
use xebec_schema::text_format::{json, yaml};

use super::StaticPodValidator;
use crate::static_uid::UID_PREFIX;

/// The size limit of a file, and of what its YAML expands to.
pub(super) const MAX_MANIFEST_BYTES: usize = 1 << 20;

/// Fields that refer to an object in the API, at any depth of a spec.
const API_REFERENCES: &str = "\
    clusterTrustBundle configMap configMapKeyRef configMapRef csi ephemeral imagePullSecrets \
    persistentVolumeClaim podCertificate resourceClaims secret secretKeyRef secretRef serviceAccount \
    serviceAccountName serviceAccountToken";

/// Parses a manifest for this node. The UID follows from the content, so an agent that restarts finds its pod
/// again, and a changed file makes a new pod.
///
/// # Errors
/// What is wrong with the file.
pub(super) fn parse_manifest(
    bytes: Vec<u8>,
    node_name: &str,
    validate: StaticPodValidator,
) -> Result<Object, String> {
    let row = resource_table::find(pod::KIND.group, pod::KIND.plural).expect("a built-in kind");
    let mut pod = parse_text(row, &text_file::decode(bytes).map_err(|error| error.to_string())?)?;
    require_none(decoding::decode(row, &mut pod).unwrap_or_else(|error| vec![error]))?;
    if let Some(field) = pod::SPEC.json(&pod).and_then(find_api_reference) {
        return Err(format!("a static pod cannot refer to objects in the API: remove the field {field}"));
    }
    bind(&mut pod, node_name)?;
    let uid = content_uid(&pod);
    object::metadata::UID.set(&mut pod, uid);
    row.strategy.prepare_create(&mut pod);
    row.strategy.default_fields(&mut pod);
    pod_level_resources::set_defaults(&mut pod, None);
    require_none(validate(&pod))?;
    Ok(pod)
}

fn parse_text(row: &Resource, text: &str) -> Result<Object, String> {
    // JSON may have tabs and escapes that YAML refuses. YAML may begin with a brace too.
    let parsed =
        json::parse(text.as_bytes()).or_else(|_| yaml::parse(text, row.schema(), MAX_MANIFEST_BYTES));
    let pod = match parsed.map_err(|error| error.to_string())?.value {
        Value::Object(map) => Object::from_map(map),
        _ => Object::default(),
    };
    if pod.kind() == pod::KIND.name {
        Ok(pod)
    } else {
        Err("the file must have one object of kind Pod".to_owned())
    }
}

fn require_none(errors: Vec<FieldError>) -> Result<(), String> {
    let lines: Vec<String> =
        errors.iter().map(|error| format!("{}: {}", error.field, error.message)).collect();
    if lines.is_empty() { Ok(()) } else { Err(lines.join("; ")) }
}

fn find_api_reference(value: &Value) -> Option<&str> {
    match value {
        Value::Array(items) => items.iter().find_map(find_api_reference),
        Value::Object(map) => map.iter().find_map(|(key, value)| {
            let is_reference = API_REFERENCES.split(' ').any(|field| field == key);
            if is_reference { Some(key.as_str()) } else { find_api_reference(value) }
        }),
        _ => None,
    }
}

/// Names the pod after its node and binds it there. Metadata that only a server sets is dropped.
fn bind(pod: &mut Object, node_name: &str) -> Result<(), String> {
    if pod.name().is_empty() {
        return Err("metadata.name: Required value".to_owned());
    }
    let namespace = Some(pod.namespace()).filter(|namespace| !namespace.is_empty()).unwrap_or("default");
    let metadata = json!({"name": format!("{}-{node_name}", pod.name()), "namespace": namespace});
    let kept =
        [object::metadata::LABELS, object::metadata::ANNOTATIONS].map(|field| (field, field.remove(pod)));
    object::METADATA.set(pod, metadata);
    for (field, map) in kept {
        if let Some(map) = map {
            field.set(pod, map);
        }
    }
    object::metadata::ANNOTATIONS.insert(pod, "kubernetes.io/config.source", "file");
    object::API_VERSION.set(pod, "v1");
    pod::spec::NODE_NAME.set(pod, node_name);
    pod::spec::AUTOMOUNT_SERVICE_ACCOUNT_TOKEN.set(pod, false);
    pod::spec::EPHEMERAL_CONTAINERS.remove(pod);
    pod::STATUS.remove(pod);
    // A taint would evict only the mirror, again and again.
    pod::spec::TOLERATIONS.push(pod, json!({"operator": "Exists", "effect": "NoExecute"}));
    Ok(())
}

/// Hashes the pod before its defaults, which may change with the version of the agent.
fn content_uid(pod: &Object) -> String {
    let digest = hex::encode(Sha256::digest(pod.to_json()));
    format!("{UID_PREFIX}{digest:.32}")
}

#[cfg(test)]
mod tests {
    use xebec_validation::validate_static_pod;

    use super::*;

    const YAML: &str =
        "kind: Pod\nmetadata:\n  name: web\nspec:\n  containers:\n  - {name: a, image: 'b:1'}\n";

    fn parse(text: &str) -> Result<Object, String> {
        parse_manifest(text.into(), "n1", validate_static_pod)
    }

    #[test]
    fn pod_is_the_same_however_its_file_was_saved() {
        let pod = parse(YAML).expect("a pod");
        assert_eq!(
            (pod.namespace(), pod.name(), pod.text(&["spec", "restartPolicy"])),
            ("default", "web-n1", "Always")
        );
        let json = "{\n\t\"spec\": {\"containers\": [{\"image\": \"b:1\", \"name\": \"a\"}]},\n\t\"kind\": \"Pod\", \"metadata\": {\"name\": \"web\", \"uid\": \"1\"}}";
        let windows = format!("\u{feff}# web\n---\n{YAML}").replace('\n', "\r\n");
        let utf16 = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [Vec::from(json), windows.into_bytes(), utf16] {
            assert_eq!(parse_manifest(bytes, "n1", validate_static_pod).as_ref(), Ok(&pod));
        }
        assert_ne!(parse(&YAML.replace("b:1", "b:2")).expect("a pod").uid(), pod.uid());
    }

    #[test]
    fn bad_file_gets_its_reason() {
        let cases = [
            (String::new(), "the file must have one object of kind Pod"),
            (YAML.replace("Pod", "Deployment"), "the file must have one object of kind Pod"),
            ("kind: Pod\nspec: [\n".to_owned(), " at line "),
            (YAML.replace("  name: web", "  labels: {}"), "metadata.name: Required value"),
            (YAML.replace("web", "Web"), "metadata.name: Invalid value"),
            (YAML.replace("image:", "imagge:"), "spec.containers[0].imagge: unknown field"),
            (YAML.replace(", image: 'b:1'", ""), "spec.containers[0].image: Required value"),
            (format!("{YAML}  volumes: [{{name: a, secret: {{secretName: a}}}}]"), "remove the field secret"),
        ];
        for (text, expected) in cases {
            let error = parse(&text).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn limit_of_the_whole_pod_is_its_default_request() {
        let pod = parse(&format!("{YAML}  resources: {{limits: {{memory: 1Gi}}}}")).expect("a pod");
        assert_eq!(pod.text(&["spec", "resources", "requests", "memory"]), "1Gi");
    }
}
