//! Builds packages with `packaging/build`, and inspects them.

mod machine;
mod tools;

pub use machine::Machine;
pub use tools::{foreign_program, release_command};

use crate::peers::debian::Root;
use crate::peers::install;
use crate::process::{binary, run_checked, workspace};
use anyhow::{Context, Result};
use std::env::consts::ARCH;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tempfile::TempDir;

/// Packing takes seconds, but building the static binary from scratch takes half an hour on two
/// busy cores.
const LIMIT: Duration = Duration::from_secs(3600);

/// The output directory of `packaging/build`.
#[derive(Debug)]
pub struct Packages {
    dir: TempDir,
    version: &'static str,
}

/// A file of a package: mode and owner as `ls` writes them, and the path.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PackagedFile {
    /// The path where it is installed.
    pub path: String,
    /// Mode and owner, such as `-rw-r--r-- root/root`.
    pub mode: String,
}

impl Packages {
    /// Packs the binary under test. This is quick, and everything but the binary is as shipped.
    pub fn around_the_tested_binary(version: &'static str) -> Result<Self> {
        Self::around(binary()?, version)
    }

    /// Packs this binary.
    pub fn around(binary: &Path, version: &'static str) -> Result<Self> {
        let dir = TempDir::new().context("a directory for packages")?;
        let mut build = Command::new(workspace().join("packaging/build"));
        build.env("OUT", dir.path()).env("VERSION", version).env("BINARY", binary);
        run_checked("packaging/build", build.env("COMPRESSION", "fast").arg("deb"), LIMIT)?;
        Ok(Self { dir, version })
    }

    /// The path of the Debian package.
    pub fn deb(&self) -> Result<PathBuf> {
        let mut dpkg = Command::new("dpkg");
        let arch = run_checked("dpkg", dpkg.arg("--print-architecture"), LIMIT)?;
        Ok(self.dir.path().join(format!("sapwood_{}_{}.deb", self.version, arch.trim())))
    }

    /// Builds the RPM package with the same binary, and returns its path.
    pub fn rpm(&self) -> Result<PathBuf> {
        let mut build = tools::with_rpmbuild(workspace().join("packaging/build"))?;
        build.env("OUT", self.dir.path()).env("VERSION", self.version).env("COMPRESSION", "fast");
        run_checked("packaging/build", build.arg("rpm"), LIMIT)?;
        Ok(self.dir.path().join(format!("sapwood-{}-1.{ARCH}.rpm", self.version)))
    }

    /// Builds the wheel with the same binary, and returns its path.
    pub fn wheel(&self) -> Result<PathBuf> {
        let mut build = Command::new(workspace().join("packaging/build"));
        build.env("OUT", self.dir.path()).env("VERSION", self.version).env("COMPRESSION", "fast");
        let output = run_checked("packaging/build", build.arg("wheel"), LIMIT)?;
        let path = output.lines().find_map(|line| line.strip_prefix("built "));
        Ok(path.context("no path of the wheel")?.into())
    }

    /// Builds the root file system of the container image with the same binary, and returns its
    /// path.
    pub fn image(&self) -> Result<PathBuf> {
        let mut build = Command::new(workspace().join("packaging/build"));
        run_checked("packaging/build", build.env("OUT", self.dir.path()).arg("image"), LIMIT)?;
        Ok(self.dir.path().join("image"))
    }

    /// The files of the Debian package, sorted by path.
    pub fn files(&self) -> Result<Vec<PackagedFile>> {
        let mut dpkg = Command::new("dpkg-deb");
        let listing = run_checked("dpkg-deb", dpkg.arg("--contents").arg(self.deb()?), LIMIT)?;
        let packed = |line: &str| {
            let fields: Vec<&str> = line.split_whitespace().collect();
            let mode = fields.first()?;
            let path = fields.get(5)?;
            let mode = format!("{mode} {}", fields.get(1)?);
            Some(PackagedFile { path: path.trim_start_matches('.').to_owned(), mode })
        };
        let files = listing.lines().filter(|line| !line.starts_with('d')).filter_map(packed);
        let mut files: Vec<PackagedFile> = files.collect();
        files.sort();
        Ok(files)
    }

    /// Returns a field of the Debian package's control file.
    pub fn field(&self, name: &str) -> Result<String> {
        let mut dpkg = Command::new("dpkg-deb");
        let output =
            run_checked("dpkg-deb", dpkg.arg("--field").arg(self.deb()?).arg(name), LIMIT)?;
        Ok(output.trim().to_owned())
    }

    /// Unpacks the Debian package with its maintainer scripts, and returns the directory.
    pub fn unpacked(&self) -> Result<PathBuf> {
        let root = self.dir.path().join("unpacked");
        let mut dpkg = Command::new("dpkg-deb");
        run_checked("dpkg-deb", dpkg.arg("--raw-extract").arg(self.deb()?).arg(&root), LIMIT)?;
        Ok(root)
    }
}

/// Builds the static binary, or reuses the previous build. `SAPWOOD_STATIC_BINARY` names another
/// binary to use instead.
pub fn static_binary() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os("SAPWOOD_STATIC_BINARY") {
        return Ok(path.into());
    }
    let mut build = Command::new(workspace().join("packaging/static-binary"));
    let output = run_checked("packaging/static-binary", &mut build, LIMIT)?;
    let path = output.lines().last().context("no path of the binary")?;
    Ok(path.into())
}

/// A minimal Debian system in a directory: just enough for its package manager.
#[derive(Debug)]
pub struct CleanRoot {
    _dir: TempDir,
    root: PathBuf,
}

impl CleanRoot {
    /// Creates a root. Only the root user can do that.
    pub fn create() -> Result<Self> {
        Self::make("debian-root", &[])
    }

    /// Creates a root with additional packages. They are installed once, as the peer `name`.
    fn make(name: &str, packages: &[&str]) -> Result<Self> {
        let user = run_checked("id", Command::new("id").arg("-u"), LIMIT)?;
        anyhow::ensure!(user.trim() == "0", "this test needs root");
        let recipe = format!("bookworm minbase {}", packages.join(" "));
        let pristine = install::once(name, &recipe, |dir| bootstrap(dir, packages))?;
        let dir = TempDir::new().context("a directory for the root")?;
        let root = dir.path().join("root");
        let mut copy = Command::new("cp");
        let pristine = pristine.join("root");
        run_checked(
            "cp",
            copy.args(["--archive", "--reflink=auto"]).arg(pristine).arg(&root),
            LIMIT,
        )?;
        Ok(Self { _dir: dir, root })
    }

    /// Resolves `path`, which has no leading slash, against this root.
    pub fn path(&self, path: &str) -> PathBuf {
        self.root.join(path)
    }

    /// A command that runs in this root, with its own namespaces so that nothing is left behind
    /// outside.
    pub fn command(&self, program: &str) -> Command {
        let mut command = Command::new("unshare");
        command.args(["--mount", "--pid", "--fork", "--kill-child"]);
        command.arg(format!("--mount-proc={}", self.path("proc").display()));
        command.arg("chroot").arg(&self.root).arg(program);
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").env("LC_ALL", "C");
        command.env("DEBIAN_FRONTEND", "noninteractive");
        command
    }

    /// Runs a shell line in this root, and returns its output.
    pub fn sh(&self, line: &str) -> Result<String> {
        run_checked("a shell in the clean root", self.command("sh").args(["-ec", line]), LIMIT)
    }
}

/// Runs debootstrap, a shell script, from the directory in which it was unpacked.
fn bootstrap(dir: &Path, packages: &[&str]) -> Result<()> {
    let tool = Root::unpacked("debootstrap", &["debootstrap"])?;
    let mut command = Command::new(tool.path("usr/sbin/debootstrap"));
    command.env("DEBOOTSTRAP_DIR", tool.path("usr/share/debootstrap"));
    command.args((!packages.is_empty()).then(|| format!("--include={}", packages.join(","))));
    command.args(["--variant=minbase", "bookworm"]).arg(dir.join("root"));
    run_checked("debootstrap", &mut command, LIMIT).map(drop)
}
