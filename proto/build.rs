//! Compiles the .proto files at build time with protox, so that no `protoc` has to be installed.

use prost::Message as _;
use tonic_prost_build::manual;

const CODEC: &str = "crate::codec::FittingCodec";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    const FILES: [&str; 19] = [
        "etcdserverpb/header.proto",
        "etcdserverpb/kv.proto",
        "etcdserverpb/watch.proto",
        "etcdserverpb/lease.proto",
        "etcdserverpb/cluster.proto",
        "etcdserverpb/maintenance.proto",
        "etcdserverpb/auth.proto",
        "mvccpb/kv.proto",
        "authpb/auth.proto",
        "v3lockpb/lock.proto",
        "v3electionpb/election.proto",
        "grpc/health/v1/health.proto",
        "pintle/peer.proto",
        "pintle/runtime.proto",
        "runtime/v1/common.proto",
        "runtime/v1/image.proto",
        "runtime/v1/pod.proto",
        "runtime/v1/stats.proto",
        "runtime/v1/runtime.proto",
    ];
    println!("cargo:rerun-if-changed=proto");
    let descriptors = protox::compile(FILES, ["proto"])?;
    let out = std::path::PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("descriptors.bin"), descriptors.encode_to_vec())?;
    let mut methods = String::new();
    for file in &descriptors.file {
        let package = file.package();
        let is_public = !package.starts_with("pintle.") && package != "runtime.v1";
        for service in file.service.iter().filter(|_| is_public) {
            for method in &service.method {
                methods += &format!(
                    "Method {{ service: \"{package}.{}\", name: {:?}, streams_requests: {}, streams_responses: {} }},\n",
                    service.name(),
                    method.name(),
                    method.client_streaming(),
                    method.server_streaming(),
                );
            }
        }
    }
    std::fs::write(out.join("client_methods.rs"), format!("&[{methods}]"))?;
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path(CODEC)
        .compile_fds(descriptors)?;
    encoded_watch();
    Ok(())
}

/// The server of `src/encoded.rs`.
fn encoded_watch() {
    let method = manual::Method::builder()
        .name("watch")
        .route_name("Watch")
        .input_type("crate::etcdserverpb::WatchRequest")
        .output_type("crate::encoded::WatchResponse")
        .codec_path(CODEC)
        .client_streaming()
        .server_streaming();
    let service = manual::Service::builder()
        .package("etcdserverpb")
        .name("Watch")
        .method(method.build());
    let builder = manual::Builder::new().build_client(false);
    builder.compile(&[service.build()]);
}
