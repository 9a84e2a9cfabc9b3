//! Fields of Secrets.

fields! {
    Object ["core.v1.Secret"] {
        TYPE: Text = type;
        IMMUTABLE: Boolean = immutable;
        DATA: TextMap = data;
    }
}
