//! Compiles the .proto files with protox, so that no `protoc` has to be installed.

/// The messages that the kubelet stores in its checkpoint.
const STORED: [&str; 6] = [
    ".v1beta1.ContainerAllocateResponse",
    ".v1beta1.Mount",
    ".v1beta1.DeviceSpec",
    ".v1beta1.CdiDevice",
    ".k8s.io.kubelet.pkg.apis.dra.v1.Claim",
    ".k8s.io.kubelet.pkg.apis.dra.v1.Device",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let mut builder = tonic_prost_build::configure().btree_map(".");
    for message in STORED {
        let derive = "#[derive(serde::Serialize, serde::Deserialize)] #[serde(default)]";
        builder = builder.type_attribute(message, derive);
    }
    let files = [
        "csi.proto",
        "deviceplugin.proto",
        "dra.proto",
        "podresources.proto",
        "registration.proto",
    ];
    builder.compile_fds(protox::compile(files, ["proto"])?)?;
    Ok(())
}
