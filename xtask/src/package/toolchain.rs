//! Release builds. A portable one is compiled and linked by conda-forge's GCC, against its copy of an old glibc.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::binary::{Architecture, OLDEST_GLIBC};
use crate::{cargo, conda, run_quietly, run_visibly};

/// The Rust of conda-forge, for an architecture whose standard library the installed one lacks.
const CONDA_RUST: &str = "1.94.0";

/// Builds `crates` with this machine's compilers, and returns the directory of their binaries.
pub(super) fn build_for_host(
    workspace: &Path,
    profile: &str,
    crates: &[&str],
) -> anyhow::Result<PathBuf> {
    run_visibly(&mut cargo_build(workspace, profile, crates))?;
    Ok(workspace.join("target").join(profile))
}

/// Builds portable, stripped binaries, and returns their directory.
pub(super) fn build(
    workspace: &Path,
    architecture: Architecture,
    profile: &str,
    crates: &[&str],
) -> anyhow::Result<PathBuf> {
    let target = architecture.rust_target();
    let (tool, sysroot) = c_tools(workspace, architecture)?;
    let rustc = rustc(workspace, &target)?;
    let flags = [
        format!("-Clinker={tool}gcc"),
        // conda's own specs would add its directory to the binary's library path.
        "-Clink-arg=-specs=builtin.specs".to_owned(),
        // Rust's LLD, which can fold identical functions (build.rs).
        format!(
            "-Clink-arg=-B{}",
            lld_directory(workspace, &rustc)?.display()
        ),
        "-Clink-arg=-fuse-ld=lld".to_owned(),
        format!("-Clink-arg=-Wl,--sysroot={sysroot}"),
        "-Cstrip=symbols".to_owned(),
    ];
    let mut build = cargo_build(workspace, profile, crates);
    let suffix = target.replace('-', "_");
    build
        .args(["--target", &target])
        .env("RUSTC", rustc)
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f"))
        .env(format!("CC_{suffix}"), format!("{tool}gcc"))
        .env(format!("AR_{suffix}"), format!("{tool}ar"))
        // jemalloc works with pages up to the size that it is built for, and aborts with larger ones.
        .env(
            "JEMALLOC_SYS_WITH_LG_PAGE",
            architecture.page_bits().to_string(),
        );
    run_visibly(&mut build)?;
    Ok(workspace.join(format!("target/{target}/{profile}")))
}

fn cargo_build(workspace: &Path, profile: &str, crates: &[&str]) -> Command {
    let mut build = cargo();
    build
        .args(["build", "--locked", "--target-dir=target"])
        .args(crates.iter().flat_map(|name| ["-p", name]))
        .args(["--profile", profile])
        // It would turn on the features of the workspace's tests, such as the store's planted bugs.
        .env_remove("CARGO_RESOLVER_FEATURE_UNIFICATION")
        .current_dir(workspace);
    build
}

/// Installs GCC and binutils, and returns how the paths of their programs begin, and the directory of glibc.
fn c_tools(workspace: &Path, architecture: Architecture) -> anyhow::Result<(String, String)> {
    let platform = match architecture {
        Architecture::X86_64 => "linux-64",
        Architecture::Aarch64 => "linux-aarch64",
    };
    let (major, minor) = OLDEST_GLIBC;
    let packages = [
        format!("gcc_impl_{platform}=15"),
        format!("sysroot_{platform}={major}.{minor}"),
    ];
    let prefix = workspace.join(format!("target/toolchains/gcc-{platform}"));
    let triple = format!("{}-conda-linux-gnu", architecture.name());
    let tool = format!("{}/bin/{triple}-", prefix.display());
    if !Path::new(&format!("{tool}gcc")).exists() {
        conda::create(&prefix, &packages)?;
    }
    Ok((tool, format!("{}/{triple}/sysroot", prefix.display())))
}

/// A compiler that has the standard library of `target`.
fn rustc(workspace: &Path, target: &str) -> anyhow::Result<PathBuf> {
    let installed = std::env::var_os("RUSTC").map_or("rustc".into(), PathBuf::from);
    let print = ["--print=target-libdir", "--target", target];
    if query(workspace, &installed, &print)?.is_dir() {
        return Ok(installed);
    }
    let prefix = workspace.join(format!("target/toolchains/rust-{CONDA_RUST}-{target}"));
    let rustc = prefix.join("bin/rustc");
    if !rustc.exists() {
        let packages = [
            format!("rust={CONDA_RUST}"),
            format!("rust-std-{target}={CONDA_RUST}"),
        ];
        conda::create(&prefix, &packages)?;
    }
    Ok(rustc)
}

/// The directory that has Rust's `ld.lld`.
fn lld_directory(workspace: &Path, rustc: &Path) -> anyhow::Result<PathBuf> {
    Ok(query(workspace, rustc, &["--print=target-libdir"])?.with_file_name("bin/gcc-ld"))
}

/// The path that the compiler prints.
fn query(workspace: &Path, rustc: &Path, arguments: &[&str]) -> anyhow::Result<PathBuf> {
    let printed = run_quietly(Command::new(rustc).args(arguments).current_dir(workspace))?;
    Ok(printed.trim_end().into())
}
