//! Compiles `proto/xebec/raft`.

const ROOT: &str = "../../../proto";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed={ROOT}/xebec/raft");
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path("xebec_transport::codec::SmallBufferCodec")
        .compile_fds(protox::compile(["xebec/raft/v1/raft.proto"], [ROOT])?)?;
    Ok(())
}
