//! Stand-ins for the images of the example application, made of Debian's nginx, Redis and PostgreSQL.

use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde_json::json;

use super::stand_ins::{self, StandIns};
use super::{Blob, Image, Layer};

/// Files that the images are made of, and the Debian package each comes from.
pub(crate) const PACKAGES: [(&str, &str); 2] =
    [("/usr/bin/redis-server", "redis-server"), POSTGRES_PACKAGE];
const POSTGRES_PACKAGE: (&str, &str) = ("/usr/bin/pg_createcluster", "postgresql");

const NGINX_CONF: &str = "\
pid /tmp/nginx.pid;
error_log stderr;
events {}
http { access_log off; include /etc/nginx/conf.d/*.conf; }
";

const START_POSTGRES: &str = r#"set -e
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb --username=postgres --pwfile=/tmp/password --auth=scram-sha-256 --encoding=UTF8 --no-locale
  echo 'host all all all scram-sha-256' >> "$PGDATA/pg_hba.conf"
fi
exec postgres -c listen_addresses='*' -c unix_socket_directories=/tmp
"#;

/// `nginx`, `redis` and `postgres` of Docker Hub.
pub(crate) fn stand_ins() -> anyhow::Result<StandIns> {
    let (base, shell, tools) = (
        &stand_ins::base()?,
        &stand_ins::shell()?,
        &stand_ins::tools()?,
    );
    let web = Layer::default()
        .file("etc/nginx/nginx.conf", 0o644, NGINX_CONF)
        .program("usr/bin/openssl", 0o755, "/usr/bin/openssl")
        .file(
            "usr/lib/ssl/openssl.cnf",
            0o644,
            "[req]\ndistinguished_name = name\n[name]\n",
        );
    let web = [base, shell, tools, &stand_ins::nginx()?, &web.build()?];
    let redis = Layer::default().program("usr/bin/redis-server", 0o755, "/usr/bin/redis-server");
    let run_redis = json!({"Cmd": ["redis-server", "--protected-mode", "no"]});
    let images = HashMap::from([
        (
            "nginx",
            Image::new(&web, json!({"Cmd": ["nginx", "-g", "daemon off;"]})),
        ),
        ("redis", Image::new(&[base, &redis.build()?], run_redis)),
        ("postgres", postgres(base)?),
    ]);
    Ok(StandIns::new(&["docker.io"], images))
}

/// Installs Debian's PostgreSQL, and writes an archive of its image, named as in the manual's examples. Returns its path.
pub(crate) fn write_postgres(workspace: &Path) -> anyhow::Result<PathBuf> {
    crate::peers::install(&[POSTGRES_PACKAGE])?;
    let archive = postgres(&stand_ins::base()?)?.archive("postgres:17")?;
    let directory = workspace.join("target/peers");
    let path = directory.join("postgres.tar");
    fs::create_dir_all(&directory)?;
    archive.write(&path)?;
    Ok(path)
}

fn postgres(base: &Blob) -> anyhow::Result<Image> {
    let config = json!({"Cmd": ["sh", "-c", START_POSTGRES], "StopSignal": "SIGINT"});
    Ok(Image::new(&[base, &postgres_files()?], config))
}

fn postgres_files() -> anyhow::Result<Blob> {
    let version = fs::read_dir("/usr/lib/postgresql")?
        .next()
        .context("PostgreSQL is not installed")??;
    let home = version.path().display().to_string();
    let mut layer = Layer::default()
        .file(
            "etc/passwd",
            0o644,
            "root:x:0:0::/root:/bin/sh\npostgres:x:999:999::/tmp:/bin/sh\n",
        )
        .program("usr/bin/perl", 0o755, "/usr/bin/perl");
    for name in [
        "initdb",
        "pg_amcheck",
        "pg_isready",
        "pgbench",
        "postgres",
        "psql",
    ] {
        let path = format!("{home}/bin/{name}");
        layer = layer
            .program(&path, 0o755, &path)
            .symlink(&format!("usr/bin/{name}"), &path);
    }
    for name in ["amcheck.so", "dict_snowball.so", "plpgsql.so"] {
        let path = format!("{home}/lib/{name}");
        layer = layer.program(&path, 0o755, &path);
    }
    let share = Path::new("/usr/share/postgresql").join(version.file_name());
    let perl = format!("/usr/lib/{}-linux-gnu/perl-base", std::env::consts::ARCH);
    let layer = copy_tree(layer.directory("usr/share/zoneinfo", 0o755), &share)?;
    copy_tree(layer, Path::new(&perl))?.build()
}

/// Adds the regular files below a directory of this machine, at the same paths.
fn copy_tree(mut layer: Layer, directory: &Path) -> anyhow::Result<Layer> {
    for entry in fs::read_dir(directory)
        .with_context(|| format!("failed to read {}", directory.display()))?
    {
        let path = entry?.path();
        if path.is_dir() {
            layer = copy_tree(layer, &path)?;
        } else if path.is_file() {
            layer = layer.file(&path.display().to_string(), 0o755, fs::read(&path)?);
        }
    }
    Ok(layer)
}
