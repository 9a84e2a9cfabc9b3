//! Fields of containers, their parts and their statuses.

fields! {
    Value ["core.v1.Container"] {
        NAME: Text = name;
        RESTART_POLICY: Text = restartPolicy;
        REQUESTS: QuantityMap = resources.requests;
        PORTS: List = ports;
        ENV: List = env;
    }

    Value ["core.v1.EnvVar"] {
        ENV_NAME: Text = name;
    }

    Value ["core.v1.ContainerStatus"] {
        STATUS_NAME: Text = name;
        RESTART_COUNT: Integer = restartCount;
        EXIT_CODE: Integer = state.terminated.exitCode;
        FINISHED_AT: Time = state.terminated.finishedAt;
    }

    Value ["core.v1.ContainerPort"] {
        PORT_NAME: Text = name;
        PORT_PROTOCOL: Text = protocol;
        PORT_NUMBER: Integer = containerPort;
    }
}
