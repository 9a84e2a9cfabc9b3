//! Compiles the protocol of device plugins in `proto/`. Only tests serve it.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(["dra.proto"], ["proto"])?;
    tonic_prost_build::configure()
        .btree_map(".")
        .build_transport(false)
        .server_mod_attribute(".", "#[cfg(test)]")
        .compile_fds(descriptors)?;
    Ok(())
}
