use std::io::Write as _;
use std::os::fd::AsRawFd as _;

use super::*;

/// An engine that runs `script` with the arguments `save NAME`.
fn engine(script: &str) -> Engine {
    let mut command = Command::new("sh");
    command.args(["-c", script, "engine"]);
    command.into()
}

#[test]
fn a_file_is_used_in_place_and_a_pipe_is_copied_until_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().canonicalize().unwrap().join("app.tar");
    fs::write(&file, "archive").unwrap();
    assert_eq!(Archive::open(&file, dir.path()).unwrap().path(), file);

    let (reader, mut writer) = io::pipe().unwrap();
    writer.write_all(b"piped").unwrap();
    drop(writer);
    let pipe = PathBuf::from(format!("/dev/fd/{}", reader.as_raw_fd()));
    let archive = Archive::open(&pipe, dir.path()).unwrap();
    assert_eq!(fs::read(archive.path()).unwrap(), b"piped");
    drop(archive);
    let drained = Archive::open(&pipe, dir.path());
    assert!(matches!(drained, Err(Error::Empty(_))), "{drained:?}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[test]
fn a_path_like_argument_is_not_an_image_name() {
    for path in ["app.tar", "out/app.tar.gz", "./app", "/app", "my app"] {
        assert_eq!(image_name(Path::new(path)), None, "{path}");
    }
    for name in ["app", "team/app:1", "localhost:5000/app:1"] {
        assert_eq!(image_name(Path::new(name)), Some(name));
    }
}

#[test]
fn the_first_engine_that_has_the_image_saves_it() {
    let dir = tempfile::tempdir().unwrap();
    let missing = || Engine::from(Command::new(dir.path().join("missing")));
    let without = || engine("echo partial output; echo no such image >&2; exit 1");
    let engines = vec![missing(), without(), engine("printf %s \"$*\"")];
    let archive = save("app:1", engines, dir.path()).unwrap();
    assert_eq!(fs::read(archive.path()).unwrap(), b"save app:1");

    let error = save("app:1", vec![without()], dir.path()).unwrap_err();
    assert!(error.to_string().ends_with("sh: no such image"), "{error}");
    let error = save("app:1", vec![missing()], dir.path()).unwrap_err();
    assert!(matches!(error, Error::NoEngine(_)), "{error}");
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[test]
fn a_typed_name_that_the_engine_drops_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let pinned = format!("example.com/app@sha256:{}", "0".repeat(64));
    for (typed, tags, lost) in [
        ("app:1", r#"["app:1"]"#, None),
        ("app:1", r#"["docker.io/library/app:1"]"#, None),
        (
            "app:1",
            r#"["localhost/app:1"]"#,
            Some("docker.io/library/app:1"),
        ),
        (
            "app",
            r#"["localhost/app:latest"]"#,
            Some("docker.io/library/app:latest"),
        ),
        (&pinned, "null", Some(&pinned[..])),
        ("0123456789ab", "null", None),
    ] {
        fs::write(
            dir.path().join("manifest.json"),
            format!(r#"[{{"RepoTags": {tags}}}]"#),
        )
        .unwrap();
        let saving = engine(&format!("tar -C {} -c manifest.json", dir.path().display()));
        let archive = save(typed, vec![saving], dir.path()).unwrap();
        assert_eq!(archive.lost_name().as_deref(), lost, "{typed} {tags}");
    }
}
