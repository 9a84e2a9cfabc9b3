//! Fields of CustomResourceDefinitions.

fields! {
    Object ["apiextensions.v1.CustomResourceDefinition"] {
        GROUP: Text = spec.group;
        SCOPE: Text = spec.scope;
        NAMES: Struct = spec.names;
        ACCEPTED_NAMES: Struct = status.acceptedNames;
        STORED_VERSIONS: TextList = status.storedVersions;
    }
    Value ["apiextensions.v1.CustomResourceDefinitionNames"] {
        PLURAL: Text = plural;
        SINGULAR: Text = singular;
        SHORT_NAMES: TextList = shortNames;
        KIND: Text = kind;
        LIST_KIND: Text = listKind;
    }
}
