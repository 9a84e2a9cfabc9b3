//! The code that is generated from this crate's `proto/`.

#[allow(unreachable_pub, dead_code, clippy::enum_variant_names)]
pub(crate) mod csi {
    tonic::include_proto!("csi.v1");
}

#[allow(unreachable_pub, dead_code)]
pub(crate) mod dra {
    tonic::include_proto!("k8s.io.kubelet.pkg.apis.dra.v1");
}

#[allow(unreachable_pub, dead_code)]
pub(crate) mod registration {
    tonic::include_proto!("pluginregistration");
}
