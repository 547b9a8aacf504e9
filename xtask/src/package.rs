//! `cargo xtask package`: for each architecture a tarball, a Debian package and an image, of Pintle and of the store
//! alone, with their SHA-256 checksums.

mod archives;
mod binary;
mod crates;
mod debian;
mod licenses;
mod node_image;
mod sbom;
mod store;
#[cfg(test)]
mod tests;
mod toolchain;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, ensure};

use crate::{cargo, run_quietly, run_visibly, say};
pub(crate) use binary::Architecture;
use binary::Binary;

const VERSION: &str = env!("CARGO_PKG_VERSION");
const LICENSES: &str = "THIRD-PARTY-LICENSES";
const SBOM: &str = "sbom.cdx.json";

/// What to package.
#[derive(clap::Args)]
pub(crate) struct Package {
    /// The architectures to build for, comma-separated [default: this machine's]
    #[arg(long, value_delimiter = ',')]
    arch: Vec<Architecture>,
    /// The cargo profile to build with; `release` is quicker to build and a little slower to run
    #[arg(long, default_value = "dist", value_parser = ["release", "dist", "profiling"])]
    profile: String,
    /// Package this binary instead of building one; can be repeated, once for each architecture
    #[arg(long, conflicts_with_all = ["profile", "arch"])]
    binary: Vec<PathBuf>,
    /// Build and package only the store: etcd, etcdctl and etcdutl
    #[arg(long, conflicts_with = "binary")]
    store_only: bool,
    /// Package this pintle-etcd binary as the store instead of building one; can be repeated like --binary
    #[arg(long, value_name = "BINARY", conflicts_with_all = ["profile", "arch"])]
    store_binary: Vec<PathBuf>,
    /// Build with this machine's C compiler and glibc, as without micromamba
    #[arg(long, conflicts_with = "arch")]
    any_glibc: bool,
    /// Leave out the images, for which Debian's packages are downloaded with apt-get
    #[arg(long)]
    no_image: bool,
    /// Where the packages are written [default: target/dist-packages]
    #[arg(long, value_name = "DIR")]
    output: Option<PathBuf>,
}

/// What is made of a binary, and what is required of it.
#[derive(Clone, Copy)]
pub(crate) struct Options {
    pub(crate) is_portable: bool,
    pub(crate) has_image: bool,
}

/// What a set of packages holds.
#[derive(Clone, Copy, PartialEq)]
enum Product {
    Pintle,
    Store,
}

impl Product {
    /// The name of its crate and its binary.
    fn name(self) -> &'static str {
        match self {
            Self::Pintle => "pintle",
            Self::Store => store::NAME,
        }
    }

    fn documents(self) -> [&'static str; 3] {
        match self {
            Self::Pintle => ["README.md", "LICENSE", "NOTICE"],
            Self::Store => ["docs/store/store-install.md", "LICENSE", "NOTICE"],
        }
    }
}

/// The stripped binary and the documents, which every package has.
struct Contents {
    binary: Binary,
    documents: Vec<PathBuf>,
}

/// Builds the binaries, and writes the packages.
pub(crate) fn run(workspace: &Path, package: Package) -> anyhow::Result<()> {
    let pintle = package
        .binary
        .iter()
        .map(|it| (Product::Pintle, it.clone()));
    let store = package
        .store_binary
        .iter()
        .map(|it| (Product::Store, it.clone()));
    let mut binaries = Vec::from_iter(pintle.chain(store));
    let has_toolchain = !package.arch.is_empty() || is_installed("micromamba");
    let options = Options {
        is_portable: binaries.is_empty() && !package.any_glibc && has_toolchain,
        has_image: !package.no_image && is_installed("apt-get"),
    };
    if !package.no_image && !options.has_image {
        say("warning: the images are left out, since they need apt-get")?;
    }
    if binaries.is_empty() {
        binaries = build(workspace, &package, options.is_portable)?;
    }
    let out = std::path::absolute(
        package
            .output
            .unwrap_or(workspace.join("target/dist-packages")),
    )?;
    write_products(workspace, &binaries, &out, options)?;
    say(&format!("packages are in {}", out.display()))
}

/// Builds all products in one run of cargo for each architecture, so that they share their dependencies.
fn build(
    workspace: &Path,
    package: &Package,
    is_portable: bool,
) -> anyhow::Result<Vec<(Product, PathBuf)>> {
    let mut products = vec![Product::Store];
    if !package.store_only {
        products.push(Product::Pintle);
    }
    let crates = Vec::from_iter(products.iter().map(|it| it.name()));
    let profile = &package.profile;
    let mut architectures = package.arch.clone();
    let mut directories = Vec::new();
    if !is_portable {
        directories.push(toolchain::build_for_host(workspace, profile, &crates)?);
    } else if architectures.is_empty() {
        architectures.push(Architecture::host()?);
    }
    for architecture in architectures {
        directories.push(toolchain::build(workspace, architecture, profile, &crates)?);
    }
    let mut binaries = Vec::new();
    for directory in directories {
        binaries.extend(products.iter().map(|it| (*it, directory.join(it.name()))));
    }
    Ok(binaries)
}

/// Packages `PINTLE_TEST_PINTLE_ETCD` or a debug build as the store, and returns the path of the image.
pub(crate) fn store_image(workspace: &Path) -> anyhow::Result<PathBuf> {
    let binary = store_binary(workspace)?;
    let options = Options {
        is_portable: false,
        has_image: true,
    };
    let out = workspace.join("target/store-packages");
    let mut packages = write_products(workspace, &[(Product::Store, binary)], &out, options)?;
    packages.pop().context("there is no image")
}

/// Writes the tarballs and the .debs of `pintle`, and of `PINTLE_TEST_PINTLE_ETCD` or a debug build as the store.
pub(crate) fn write_with_store(
    workspace: &Path,
    pintle: PathBuf,
    out: &Path,
) -> anyhow::Result<Vec<PathBuf>> {
    let binaries = [
        (Product::Pintle, pintle),
        (Product::Store, store_binary(workspace)?),
    ];
    let options = Options {
        is_portable: false,
        has_image: false,
    };
    write_products(workspace, &binaries, out, options)
}

fn store_binary(workspace: &Path) -> anyhow::Result<PathBuf> {
    if let Some(path) = std::env::var_os("PINTLE_TEST_PINTLE_ETCD") {
        return Ok(path.into());
    }
    let build = ["build", "--workspace", "--bin", store::NAME];
    run_visibly(cargo().args(build).current_dir(workspace))?;
    let target = std::env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
    Ok(workspace.join(target).join("debug").join(store::NAME))
}

fn is_installed(program: &str) -> bool {
    Command::new(program).arg("--version").output().is_ok()
}

/// Like [`write_products`], for binaries of `pintle`.
pub(crate) fn write(
    workspace: &Path,
    binaries: &[PathBuf],
    out: &Path,
    options: Options,
) -> anyhow::Result<Vec<PathBuf>> {
    let binaries = Vec::from_iter(binaries.iter().map(|it| (Product::Pintle, it.clone())));
    write_products(workspace, &binaries, out, options)
}

/// Writes the packages and `SHA256SUMS` into `out`, and returns their paths. A failure leaves `out` as it was.
fn write_products(
    workspace: &Path,
    binaries: &[(Product, PathBuf)],
    out: &Path,
    options: Options,
) -> anyhow::Result<Vec<PathBuf>> {
    let staging = out.join("staging");
    if staging.exists() {
        fs::remove_dir_all(&staging).context("failed to remove the staging directory")?;
    }
    fs::create_dir_all(&staging).context("failed to create the staging directory")?;
    let written = stage(workspace, binaries, &staging, options).and_then(|names| {
        let sums = run_quietly(Command::new("sha256sum").args(&names).current_dir(&staging))?;
        fs::write(out.join("SHA256SUMS"), sums).context("failed to write SHA256SUMS")?;
        let publish = |name: &String| {
            fs::rename(staging.join(name), out.join(name))
                .with_context(|| format!("failed to move {name}"))?;
            Ok(out.join(name))
        };
        names.iter().map(publish).collect()
    });
    fs::remove_dir_all(&staging).context("failed to remove the staging directory")?;
    written
}

/// Writes the packages into `staging`, and returns their names.
fn stage(
    workspace: &Path,
    binaries: &[(Product, PathBuf)],
    staging: &Path,
    options: Options,
) -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for (product, path) in binaries {
        let binary = Binary::read(path)?;
        match binary.check_portable() {
            Err(error) if !options.is_portable => say(&format!("warning: {error:#}"))?,
            checked => checked?,
        }
        let architecture = binary.architecture;
        let directory = staging.join(format!("{}-{}", product.name(), architecture.name()));
        ensure!(
            !directory.exists(),
            "two binaries are for {}: give one",
            architecture.name()
        );
        fs::create_dir(&directory)?;
        let linked = crates::linked(workspace, *product, architecture)?;
        let licenses = directory.join(LICENSES);
        fs::write(&licenses, licenses::collect(workspace, &linked)?)?;
        let sbom = directory.join(SBOM);
        fs::write(&sbom, sbom::document(product.name(), &linked)?)?;
        let documents = product
            .documents()
            .into_iter()
            .map(|name| workspace.join(name));
        let contents = Contents {
            binary: binary.strip(&directory.join(product.name()))?,
            documents: documents.chain([licenses, sbom]).collect(),
        };
        let downloads = workspace.join("target/node-image");
        if *product == Product::Store {
            names.extend(store::write(&contents, &downloads, staging, options)?);
            continue;
        }
        names.push(archives::tarball(&contents, staging)?);
        names.push(archives::deb(&contents, staging)?);
        if options.has_image {
            names.push(node_image::write(&contents, &downloads, staging)?);
        }
    }
    Ok(names)
}

impl Contents {
    /// Copies the binary and the documents, with modes that do not depend on the umask.
    fn install(&self, bin: &Path, docs: &Path) -> anyhow::Result<()> {
        let install = |mode: &str, files: &[PathBuf], to: &Path| {
            let mut command = Command::new("install");
            run_quietly(command.args(["-D", mode, "-t"]).arg(to).args(files))
        };
        install("-m755", std::slice::from_ref(&self.binary.path), bin)?;
        install("-m644", &self.documents, docs).map(drop)
    }
}

/// `tar`, for an archive whose files belong to root and are in a fixed order.
fn tar(directory: &Path) -> Command {
    let mut tar = Command::new("tar");
    tar.args(["--owner=0", "--group=0", "--numeric-owner", "--sort=name"])
        .current_dir(directory);
    tar
}
