//! The tools that `packaging/release` needs beyond those for the Debian package.

use super::LIMIT;
use crate::peers::debian::Root;
use crate::peers::helm;
use crate::process::{run_checked, workspace};
use anyhow::Result;
use std::env::consts::ARCH;
use std::path::{Path, PathBuf};
use std::process::Command;

const RPM: &[&str] = &[
    "rpm",
    "rpm-common",
    "librpm9",
    "librpmbuild9",
    "librpmio9",
    "librpmsign9",
    "liblua5.3-0",
    "libpopt0",
    "libdw1",
    "libelf1",
];

/// The other architecture of a release.
const FOREIGN: &str = if cfg!(target_arch = "x86_64") { "aarch64" } else { "x86_64" };

/// Returns a command that runs `program` with rpmbuild on its `PATH`.
pub(super) fn with_rpmbuild(program: PathBuf) -> Result<Command> {
    with_tools(program, &[], &[])
}

/// Returns a command that runs `packaging/release` with all of its tools, and with these binaries
/// instead of release builds.
pub fn release_command(native: &Path, foreign: &Path) -> Result<Command> {
    let mut command = with_tools(
        workspace().join("packaging/release"),
        &[binutils()?],
        &[helm()?.with_file_name("")],
    )?;
    for (cpu, binary) in [(ARCH, native), (FOREIGN, foreign)] {
        command.env(format!("BINARY_{}", cpu.to_uppercase()), binary);
    }
    Ok(command)
}

/// Links a tiny program for the other architecture in `dir`, and returns its path.
pub fn foreign_program(dir: &Path) -> Result<PathBuf> {
    let script = format!(
        "printf '.globl _start\\n_start: nop\\n' | {FOREIGN}-linux-gnu-as -g && {FOREIGN}-linux-gnu-ld a.out -o foreign"
    );
    let mut shell = with_tools("sh".into(), &[binutils()?], &[])?;
    run_checked("as and ld", shell.current_dir(dir).args(["-ec", &script]), LIMIT)?;
    Ok(dir.join("foreign"))
}

fn binutils() -> Result<Root> {
    Root::unpacked(
        "foreign-binutils",
        &[&format!("binutils-{}-linux-gnu", FOREIGN.replace('_', "-"))],
    )
}

fn with_tools(program: PathBuf, roots: &[Root], directories: &[PathBuf]) -> Result<Command> {
    let rpm = Root::unpacked("rpm", RPM)?;
    let within =
        |path: &str| roots.iter().chain([&rpm]).map(|root| root.path(path)).collect::<Vec<_>>();
    let mut path = [within("usr/bin"), directories.to_vec()].concat();
    path.extend(std::env::split_paths(&std::env::var_os("PATH").unwrap_or_default()));
    let mut command = Command::new(program);
    command.env("PATH", std::env::join_paths(path)?).env("RPM_CONFIGDIR", rpm.path("usr/lib/rpm"));
    command.env(
        "LD_LIBRARY_PATH",
        std::env::join_paths(within(&format!("usr/lib/{ARCH}-linux-gnu")))?,
    );
    Ok(command)
}
