//! Fields of Events.

fields! {
    Object ["core.v1.Event"] {
        INVOLVED_KIND: Text = involvedObject.kind;
        INVOLVED_NAME: Text = involvedObject.name;
        INVOLVED_UID: Text = involvedObject.uid;
        TYPE: Text = type;
        REASON: Text = reason;
        MESSAGE: Text = message;
    }
}
