//! Fields of pod templates.

fields! {
    Value ["core.v1.PodTemplateSpec"] {
        LABELS: TextMap = metadata.labels;
        ANNOTATIONS: TextMap = metadata.annotations;
        FINALIZERS: TextList = metadata.finalizers;
        SPEC: Struct = spec;
    }
}
