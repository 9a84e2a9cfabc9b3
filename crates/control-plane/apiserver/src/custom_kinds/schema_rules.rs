//! Connects the schemas of definitions to `xebec-crd`, which checks and compiles them.

use std::collections::HashSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_crd::StructuralSchema;
use xebec_json::Value;
use xebec_kinds::custom::SchemaRules;
use xebec_model::custom_resource_definition::spec::VERSIONS;
use xebec_model::custom_resource_definition_version::schema::OPEN_API_V3_SCHEMA;

use crate::long_work;

struct StructuralRules(StructuralSchema);

impl SchemaRules for StructuralRules {
    fn prune(&self, object: &mut Value) -> Vec<String> {
        self.0.prune(object)
    }

    fn apply_defaults(&self, object: &mut Value) {
        self.0.apply_defaults(object);
    }

    fn validate(&self, object: &Value, old: Option<&Value>) -> Vec<FieldError> {
        self.0.validate(object, old)
    }
}

pub(super) fn compile(schema: &Value) -> Box<dyn SchemaRules> {
    // Even a small request may be the first to need a large schema.
    Box::new(StructuralRules(long_work::run(true, || StructuralSchema::compile(schema))))
}

/// What is wrong with the schemas of a definition. Those that are already stored may stay, and equal
/// ones are checked once.
pub(crate) fn check(new: &Object, old: Option<&Object>) -> Vec<FieldError> {
    let mut known: HashSet<&Value> = old.into_iter().flat_map(schemas).collect();
    let changed = schemas(new).enumerate().filter(|&(_, schema)| !schema.is_null() && known.insert(schema));
    let errors = changed.flat_map(|(index, schema)| {
        xebec_crd::check_schema(schema, &format!("spec.versions[{index}].schema.openAPIV3Schema"))
    });
    errors.collect()
}

fn schemas(definition: &Object) -> impl Iterator<Item = &Value> {
    VERSIONS.get(definition).map(|version| OPEN_API_V3_SCHEMA.get(version).json())
}
