//! Compiles the protocols of DRA drivers and device plugins in `proto/`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(["device_plugin.proto", "dra.proto"], ["proto"])?;
    tonic_prost_build::configure()
        .btree_map(".")
        .build_transport(false)
        .server_mod_attribute("k8s.io.kubelet.pkg.apis.dra.v1", "#[cfg(test)]")
        // A plugin's answer is stored.
        .type_attribute(".v1beta1", "#[derive(serde::Serialize, serde::Deserialize)]")
        .compile_fds(descriptors)?;
    Ok(())
}
