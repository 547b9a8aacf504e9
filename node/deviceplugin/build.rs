//! Compiles the .proto file with protox, so that no `protoc` has to be installed.

/// The messages that the kubelet stores in its checkpoint.
const STORED: [&str; 4] = [
    "ContainerAllocateResponse",
    "Mount",
    "DeviceSpec",
    "CdiDevice",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo:rerun-if-changed=proto");
    let mut builder = tonic_prost_build::configure().btree_map(".");
    for message in STORED {
        let derive = "#[derive(serde::Serialize, serde::Deserialize)] #[serde(default)]";
        builder = builder.type_attribute(format!(".v1beta1.{message}"), derive);
    }
    builder.compile_fds(protox::compile(["v1beta1.proto"], ["proto"])?)?;
    Ok(())
}
