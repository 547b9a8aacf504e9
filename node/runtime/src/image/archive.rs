//! Image archive reader for the output of `docker save`, `podman save`, `skopeo` and image builders: an OCI image
//! layout or Docker's legacy format, as a tarball or a directory.

use std::collections::HashMap;
use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use oci_spec::image::ANNOTATION_REF_NAME;
use serde_json::json;

use super::Error;
use super::digest::{Digest, Hashing};
use super::layer::Plain;
use super::layer::tar::{Kind, Reader};
use super::manifest::{Descriptor, Document, ImageConfig, Manifest, Platform, Search, suitable};
use super::reference::Reference;

/// The entry point of an OCI layout.
const INDEX: &str = "index.json";
/// The entry point of Docker's legacy format.
const MANIFEST: &str = "manifest.json";
/// Limits on what is kept in memory, since many entries may name the same file.
const MAX_IMAGES: usize = 10_000;
const MAX_METADATA_BYTES: usize = 64 << 20;
/// The pseudo file name of the archive itself.
const WHOLE_ARCHIVE: &str = "";
/// The maximum size of an index, manifest or config.
const MAX_DOCUMENT_BYTES: u64 = 8 << 20;
/// The annotation in which builders put the fully qualified name.
const IMAGE_NAME: &str = "io.containerd.image.name";
/// The maximum length of a chain of links. Docker writes a duplicate layer as a link.
const MAX_LINKS: usize = 8;

/// An open archive with an index of its files.
#[derive(Debug)]
pub(crate) struct Archive {
    path: PathBuf,
    files: Files,
}

#[derive(Debug)]
enum Files {
    Directory,
    Tar {
        file: File,
        index: HashMap<String, Member>,
    },
}

#[derive(Clone, Debug)]
enum Member {
    /// Offset and size.
    File(u64, u64),
    /// The link's target.
    Link(String),
}

/// An image in an archive.
#[derive(Debug)]
pub(crate) struct ArchivedImage {
    pub(crate) names: Vec<Reference>,
    /// The digest of its manifest or index, if the archive has it.
    pub(crate) target: Option<Digest>,
    /// The unmodified config.
    pub(crate) config: Vec<u8>,
    pub(crate) layers: Vec<ArchivedLayer>,
    pub(crate) size: u64,
}

/// A layer in an archive.
#[derive(Clone, Debug)]
pub(crate) struct ArchivedLayer {
    /// Its name in the archive.
    pub(crate) file: String,
    /// The digest of the file, if the archive has it.
    pub(crate) packed: Option<Digest>,
    /// The diff ID: the digest of the uncompressed layer.
    pub(crate) digest: Digest,
}

struct DockerManifest {
    config: String,
    repo_tags: Vec<String>,
    layers: Vec<String>,
}

impl Archive {
    /// Opens an archive. A compressed or unseekable one is first copied to `spool`.
    pub(crate) fn open(path: &Path, spool: &Path) -> Result<Self, Error> {
        let failed = |error: io::Error| Error::Archive {
            path: path.to_owned(),
            why: error.to_string(),
        };
        if path.is_dir() {
            return Ok(Self {
                path: path.to_owned(),
                files: Files::Directory,
            });
        }
        let mut file = File::open(path).map_err(failed)?;
        let decompressed = file.metadata().map_err(failed)?.is_file() && {
            let mut start = [0; 4];
            let read = file.read_at(&mut start, 0).map_err(failed)?;
            matches!(Plain::of(&start[..read]), Ok(Plain::As(_)))
        };
        if !decompressed {
            let mut copy = tempfile::tempfile_in(spool).map_err(failed)?;
            let mut source = Plain::of(file).map_err(failed)?;
            osutil::disk::copy(&mut source, &mut copy).map_err(failed)?;
            copy.seek(SeekFrom::Start(0)).map_err(failed)?;
            file = copy;
        }
        let index = index(&file).map_err(failed)?;
        Ok(Self {
            path: path.to_owned(),
            files: Files::Tar { file, index },
        })
    }

    /// The archive's images for this platform.
    pub(crate) fn images(&self, machine: &Platform) -> Result<Vec<ArchivedImage>, Error> {
        if let Ok(bytes) = self.document(INDEX) {
            return self.layout(&bytes, machine);
        }
        let Ok(bytes) = self.document(MANIFEST) else {
            return Err(self.invalid(
                "archive has neither index.json nor manifest.json; to import a root file system, specify an image name with --name",
            ));
        };
        let saved = gocompat::json::Document::parse(&bytes)
            .and_then(|document| document.root().list(docker_manifest))
            .map_err(|error| self.invalid(format!("manifest.json: {error}")))?;
        let mut images = Vec::new();
        for saved in saved {
            images.push(self.docker_images(saved)?);
            self.check_configs(&images)?;
        }
        Ok(images)
    }

    fn check_configs(&self, images: &[ArchivedImage]) -> Result<(), Error> {
        let bytes: usize = images.iter().map(|it| it.config.len()).sum();
        match images.len() <= MAX_IMAGES && bytes <= MAX_METADATA_BYTES {
            true => Ok(()),
            false => {
                Err(self.invalid("an archive may have 10,000 images, and 64 MiB of their configs"))
            }
        }
    }

    /// The archive's only image, or an image built from the archive as a root file system.
    pub(crate) fn image(
        &self,
        machine: &Platform,
        name: Reference,
    ) -> Result<ArchivedImage, Error> {
        let mut found = match [INDEX, MANIFEST].iter().any(|file| self.read(file).is_ok()) {
            true => self.images(machine)?,
            false => vec![self.root(machine)?],
        };
        let (Some(image), true) = (found.pop(), found.is_empty()) else {
            return Err(self.invalid("an image name requires an archive with exactly one image"));
        };
        Ok(ArchivedImage {
            names: vec![name],
            ..image
        })
    }

    /// An image whose only layer is the archive itself.
    fn root(&self, machine: &Platform) -> Result<ArchivedImage, Error> {
        let Files::Tar { .. } = self.files else {
            return Err(self.invalid("a root file system must be a tar archive"));
        };
        let failed = |error: io::Error| self.invalid(error.to_string());
        let (digest, size, _) = Hashing::new(self.read(WHOLE_ARCHIVE)?)
            .finish()
            .map_err(failed)?;
        let config = json!({
            "architecture": machine.architecture(),
            "os": machine.os(),
            "config": {},
            "rootfs": {"type": "layers", "diff_ids": [digest]},
        });
        Ok(ArchivedImage {
            names: Vec::new(),
            target: None,
            config: config.to_string().into_bytes(),
            layers: vec![ArchivedLayer {
                file: WHOLE_ARCHIVE.to_owned(),
                packed: None,
                digest,
            }],
            size,
        })
    }

    /// Opens a file of the archive.
    pub(crate) fn read(&self, name: &str) -> Result<Box<dyn Read + Send + '_>, Error> {
        match &self.files {
            Files::Directory => {
                let beneath = !name.starts_with('/') && !name.split('/').any(|part| part == "..");
                let file = beneath.then(|| File::open(self.path.join(name)).ok());
                let file = file.flatten().ok_or_else(|| self.missing(name))?;
                Ok(Box::new(file))
            }
            Files::Tar { file, .. } if name == WHOLE_ARCHIVE => Ok(Box::new(Section {
                file,
                offset: 0,
                remaining: u64::MAX,
            })),
            Files::Tar { file, index } => {
                let mut name = name.to_owned();
                for _ in 0..MAX_LINKS {
                    match index.get(&name) {
                        Some(Member::File(offset, size)) => {
                            return Ok(Box::new(Section {
                                file,
                                offset: *offset,
                                remaining: *size,
                            }));
                        }
                        Some(Member::Link(target)) => name.clone_from(target),
                        None => break,
                    }
                }
                Err(self.missing(&name))
            }
        }
    }

    fn document(&self, name: &str) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        let file = self.read(name)?;
        file.take(MAX_DOCUMENT_BYTES)
            .read_to_end(&mut bytes)
            .map_err(|error| self.invalid(format!("{name}: {error}")))?;
        Ok(bytes)
    }

    fn blob(&self, digest: &Digest) -> Result<Vec<u8>, Error> {
        let bytes = self.document(&blob(digest))?;
        Error::compare(&Digest::of(&bytes), digest)?;
        Ok(bytes)
    }

    fn layout(&self, index: &[u8], machine: &Platform) -> Result<Vec<ArchivedImage>, Error> {
        let Document::Index(entries) = Document::parse(index)? else {
            return Err(self.invalid("index.json is not an image index"));
        };
        let mut images: Vec<ArchivedImage> = Vec::new();
        let mut foreign = false;
        for entry in &entries {
            let Some((mut manifest, size)) = self.choose(entry, machine)? else {
                foreign = true;
                continue;
            };
            let config = self.blob(&manifest.config.digest)?;
            let digests = manifest.select_layers(&config)?;
            let names = name(entry);
            // The same image under several names has several entries.
            if let Some(image) = images.iter_mut().find(|image| image.config == config) {
                image.names.extend(names);
                continue;
            }
            let layers = manifest.layers.iter().zip(digests);
            images.push(ArchivedImage {
                names: names.into_iter().collect(),
                target: Some(entry.digest.clone()),
                size: size
                    + config.len() as u64
                    + manifest.layers.iter().map(|l| l.size).sum::<u64>(),
                config,
                layers: layers
                    .map(|(layer, digest)| ArchivedLayer {
                        file: blob(&layer.digest),
                        packed: Some(layer.digest.clone()),
                        digest,
                    })
                    .collect(),
            });
            self.check_configs(&images)?;
        }
        if images.is_empty() && foreign {
            return Err(self.invalid("no match for platform in manifest: not found"));
        }
        Ok(images)
    }

    /// An entry's manifest for this platform, and its size. Single-platform archives often list all platforms.
    fn choose(
        &self,
        entry: &Descriptor,
        machine: &Platform,
    ) -> Result<Option<(Manifest, u64)>, Error> {
        if suitable(std::slice::from_ref(entry), machine).is_empty() {
            return Ok(None);
        }
        let mut search = Search::new(machine);
        let mut next = Some(self.blob(&entry.digest)?);
        while let Some(bytes) = next {
            if let Some(manifest) = search.visit(&bytes)? {
                return Ok(Some((manifest, bytes.len() as u64)));
            }
            let mut candidates = std::iter::from_fn(|| search.next_candidate());
            next = candidates.find_map(|digest| self.blob(&digest).ok());
        }
        Ok(None)
    }

    fn docker_images(&self, saved: DockerManifest) -> Result<ArchivedImage, Error> {
        let config = self.document(&saved.config)?;
        let digests = ImageConfig::parse(&config)?.layers(saved.layers.len())?;
        let tags = saved.repo_tags;
        let mut size = config.len() as u64;
        for layer in &saved.layers {
            size += self.size(layer);
        }
        Ok(ArchivedImage {
            names: tags
                .iter()
                .map(|tag| Reference::parse(tag))
                .collect::<Result<_, _>>()?,
            target: None,
            config,
            layers: saved
                .layers
                .into_iter()
                .zip(digests)
                .map(|(file, digest)| ArchivedLayer {
                    file,
                    packed: None,
                    digest,
                })
                .collect(),
            size,
        })
    }

    fn size(&self, name: &str) -> u64 {
        match &self.files {
            Files::Directory => self.path.join(name).metadata().map_or(0, |meta| meta.len()),
            Files::Tar { index, .. } => match index.get(name) {
                Some(Member::File(_, size)) => *size,
                _ => 0,
            },
        }
    }

    fn missing(&self, name: &str) -> Error {
        self.invalid(format!("{name} is missing"))
    }

    fn invalid(&self, error: impl Into<String>) -> Error {
        Error::Archive {
            path: self.path.clone(),
            why: error.into(),
        }
    }
}

fn docker_manifest(
    value: &gocompat::json::Value<'_>,
) -> Result<DockerManifest, gocompat::json::Error> {
    let fields = value.object()?;
    Ok(DockerManifest {
        config: fields.field("Config").string()?,
        repo_tags: fields
            .field("RepoTags")
            .list(gocompat::json::Value::string)?,
        layers: fields.field("Layers").list(gocompat::json::Value::string)?,
    })
}

fn blob(digest: &Digest) -> String {
    format!("blobs/sha256/{}", digest.hex())
}

/// The image name of an index entry. A bare tag is not a name.
fn name(entry: &Descriptor) -> Option<Reference> {
    let annotations = &entry.annotations;
    let name = annotations.get(IMAGE_NAME).or_else(|| {
        annotations
            .get(ANNOTATION_REF_NAME)
            .filter(|name| name.contains([':', '/']))
    })?;
    Reference::parse(name).ok()
}

/// Indexes the entries of a tar archive.
fn index(file: &File) -> io::Result<HashMap<String, Member>> {
    let mut index = HashMap::new();
    let size = file.metadata()?.len();
    let (mut at, mut bytes) = (0, 0);
    loop {
        // A new reader for each header skips the file data.
        let mut reader = Reader::new(Section {
            file,
            offset: at,
            remaining: size.saturating_sub(at),
        });
        let Some(entry) = reader.next()? else {
            return Ok(index);
        };
        let start = at + entry.offset;
        at = start.saturating_add(entry.size).next_multiple_of(512);
        let path = clean(&String::from_utf8_lossy(&entry.path));
        let member = match entry.kind {
            Kind::File => Member::File(start, entry.size),
            Kind::Hardlink => Member::Link(clean(&String::from_utf8_lossy(&entry.link))),
            Kind::Symlink => {
                let link = String::from_utf8_lossy(&entry.link);
                let parent = path.rsplit_once('/').map_or("", |(parent, _)| parent);
                Member::Link(clean(&format!("{parent}/{link}")))
            }
            _ => continue,
        };
        bytes += size_of::<(String, Member)>() + 2 * path.len() + entry.link.len();
        if bytes > 4 * MAX_METADATA_BYTES {
            return Err(io::Error::other(
                "the names of an archive's files may take 256 MiB",
            ));
        }
        index.insert(path, member);
    }
}

fn clean(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => drop(parts.pop()),
            part => parts.push(part),
        }
    }
    parts.join("/")
}

/// A byte range of a file with its own cursor, so that several can be read concurrently.
struct Section<'a> {
    file: &'a File,
    offset: u64,
    remaining: u64,
}

impl Read for Section<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let max_length = self.remaining.min(buffer.len() as u64) as usize;
        let n = self.file.read_at(&mut buffer[..max_length], self.offset)?;
        self.offset += n as u64;
        self.remaining -= n as u64;
        Ok(n)
    }
}
