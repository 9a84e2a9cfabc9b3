//! Compiles `proto/xebec/node` and `proto/plugins`.

const ROOT: &str = "../../../proto";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    for folder in ["xebec/node", "plugins"] {
        println!("cargo:rerun-if-changed={ROOT}/{folder}");
    }
    let files = [
        "xebec/node/v1/backup_jobs.proto",
        "xebec/node/v1/csi_relay.proto",
        "xebec/node/v1/folders.proto",
        "xebec/node/v1/images.proto",
        "xebec/node/v1/node.proto",
        "xebec/node/v1/packages.proto",
        "xebec/node/v1/stats.proto",
        "xebec/node/v1/tree.proto",
    ];
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path("xebec_transport::codec::SmallBufferCodec")
        .extern_path(".xebec.v1", "::xebec_rpc::v1")
        .compile_fds(protox::compile(files, [ROOT])?)?;
    let plugins = protox::compile(["plugins/csi.proto", "plugins/plugin_registration.proto"], [ROOT])?;
    tonic_prost_build::configure().btree_map(".").build_transport(false).compile_fds(plugins)?;
    Ok(())
}
