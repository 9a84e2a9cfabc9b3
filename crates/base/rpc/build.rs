//! Compiles `proto/xebec/v1` without a system protoc.

use std::path::Path;

use prost_types::FileDescriptorSet;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // The path is relative because cargo runs this script in the crate's directory. Clones that
    // share a target directory also share the compiled script, and each must read its own files.
    let root = Path::new("../../../proto");
    println!("cargo:rerun-if-changed={}", root.join("xebec/v1").display());
    let files = [
        "xebec/v1/resources.proto",
        "xebec/v1/backups.proto",
        "xebec/v1/cluster.proto",
        "xebec/v1/history.proto",
        "xebec/v1/nodes.proto",
        "xebec/v1/metrics.proto",
        "xebec/v1/pods.proto",
        "xebec/v1/sleep.proto",
        "xebec/v1/volumes.proto",
    ];
    let descriptors = protox::compile(files, [root])?;
    let out = std::env::var("OUT_DIR")?;
    std::fs::write(Path::new(&out).join("descriptors.bin"), encode_message(&descriptors))?;
    let paths = format!("&{:?}", client_streaming(&descriptors));
    std::fs::write(Path::new(&out).join("client_streaming.rs"), paths)?;
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path("xebec_transport::codec::SmallBufferCodec")
        .extern_path(".google.protobuf.Struct", "crate::encoded_struct::EncodedStruct")
        .compile_fds(descriptors)?;
    Ok(())
}

/// The paths of the methods to which a client sends a stream of messages.
fn client_streaming(descriptors: &FileDescriptorSet) -> Vec<String> {
    let mut paths = Vec::new();
    for file in &descriptors.file {
        for service in &file.service {
            let methods = service.method.iter().filter(|method| method.client_streaming());
            let path = |name: &str| format!("/{}.{}/{name}", file.package(), service.name());
            paths.extend(methods.map(|method| path(method.name())));
        }
    }
    paths
}

fn encode_message(set: &impl protox::prost::Message) -> Vec<u8> {
    set.encode_to_vec()
}
