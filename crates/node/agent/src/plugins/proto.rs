//! The generated code of the protocols that plugins serve.

pub(crate) use xebec_node_rpc::{csi, registration};

#[allow(unreachable_pub, dead_code)]
pub(crate) mod dra {
    tonic::include_proto!("k8s.io.kubelet.pkg.apis.dra.v1");
}

#[allow(unreachable_pub, dead_code)]
pub(crate) mod device_plugin {
    tonic::include_proto!("v1beta1");
}
