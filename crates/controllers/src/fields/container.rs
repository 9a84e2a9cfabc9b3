//! Fields of containers and their ports.

fields! {
    Value ["core.v1.Container"] {
        PORTS: List = ports;
    }

    Value ["core.v1.ContainerPort"] {
        PORT_NAME: Text = name;
        PORT_PROTOCOL: Text = protocol;
        PORT_NUMBER: Integer = containerPort;
    }
}
