//! Fields of owner references.

fields! {
    Value ["meta.v1.OwnerReference"] {
        API_VERSION: Text = apiVersion;
        KIND: Text = kind;
        NAME: Text = name;
        UID: Text = uid;
        CONTROLLER: Boolean = controller;
        BLOCK_OWNER_DELETION: Boolean = blockOwnerDeletion;
    }
}
