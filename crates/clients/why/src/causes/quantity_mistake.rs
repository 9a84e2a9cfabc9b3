//! Finds quantities with a wrong suffix: `memory: 128m` is an eighth of a byte, and `cpu: 500` is
//! five hundred CPUs. Both are valid, but unlikely to be intended.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_model::container::resources;
use xebec_model::pod;

use crate::evidence::container::ContainerInfo;
use crate::explanation::Explanation;
use crate::wording::thousandths;

/// No container can start with less memory.
const MIN_MEMORY_BYTES: i128 = 1 << 20;
/// No container is expected to request more CPUs.
const IMPLAUSIBLE_CPUS: i128 = 100;

/// Explains a container whose memory limit is only some bytes.
pub(crate) fn explain_memory_limit(pod: &Object, container: &ContainerInfo<'_>) -> Option<Explanation> {
    let declared = container.memory_limit();
    let amount = Quantity::parse(declared).ok()?;
    let number = declared.trim_end_matches('m');
    let is_mistake = !amount.is_zero()
        && amount.value() < MIN_MEMORY_BYTES
        && number.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    is_mistake.then(|| {
        let summary = format!(
            "cannot start its {}: its resources.limits.memory is {declared}, which is {} bytes.",
            container.description(),
            thousandths(amount.millis()),
        );
        Explanation::unhealthy(pod, summary).fix(format!("Write {number}Mi if you meant mebibytes."))
    })
}

/// Suggests millicores for an unusually large CPU request, such as `500m` for `500`.
pub(crate) fn suggest_millicores(pod: &Object) -> Option<String> {
    pod::spec::CONTAINERS.get(pod).find_map(|container| {
        let fields = [resources::REQUESTS, resources::LIMITS];
        let declared = fields.into_iter().find_map(|field| field.get(container).json("cpu"))?;
        // The API normalizes 1000 to 1k.
        let number = Quantity::from_json(declared)?.value();
        (number >= IMPLAUSIBLE_CPUS).then(|| format!("Write cpu: {number}m if you meant millicores."))
    })
}
