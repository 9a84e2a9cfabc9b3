//! Fields of Events.

fields! {
    Object ["core.v1.Event"] {
        INVOLVED_UID: Text = involvedObject.uid;
        REASON: Text = reason;
        MESSAGE: Text = message;
    }
}
