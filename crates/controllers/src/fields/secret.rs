//! Fields of Secrets, and of references to them.

fields! {
    Object ["core.v1.Secret"] {
        TYPE: Text = type;
        IMMUTABLE: Boolean = immutable;
        DATA: TextMap = data;
    }

    Value ["core.v1.SecretReference"] {
        REFERENCE_NAMESPACE: Text = namespace;
        REFERENCE_NAME: Text = name;
    }
}
