//! Fields of Namespaces.

fields! {
    Object ["core.v1.Namespace"] {
        FINALIZERS: TextList = spec.finalizers;
    }
}
