//! Fields of ControllerRevisions.

fields! {
    Object ["apps.v1.ControllerRevision"] {
        DATA: Struct = data;
        REVISION: Integer = revision;
    }
}
