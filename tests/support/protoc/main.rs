//! protox behind the command line with which prost-build calls `protoc`, so that the quick tests can build `etcd-client`
//! on a machine without that program.

use anyhow::{Context as _, bail};

fn main() -> anyhow::Result<()> {
    let mut arguments = std::env::args().skip(1);
    let mut includes = Vec::new();
    let mut files = Vec::new();
    let mut output = None;
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "-I" => includes.extend(arguments.next()),
            "-o" => output = arguments.next(),
            "--include_imports" | "--include_source_info" => {}
            flag if flag.starts_with('-') => bail!("unknown flag {flag}"),
            _ => files.push(argument),
        }
    }
    let output = output.context("-o is required")?;
    let mut compiler = protox::Compiler::new(includes)?;
    compiler.include_imports(true).include_source_info(true);
    compiler.open_files(files)?;
    std::fs::write(&output, compiler.encode_file_descriptor_set())
        .with_context(|| format!("failed to write {output}"))
}
