//! The wheel, in a new virtual environment: its command, and its fixture for pytest.

use std::fs;
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process_group};
use sapwood_tests::packages::Packages;
use sapwood_tests::peers::{CONFLUENT_KAFKA, python_packages};
use sapwood_tests::process::{run_checked, wait, workspace};
use tempfile::TempDir;

const LIMIT: Duration = Duration::from_secs(300);
/// The number of tests in `wheel_suite.py` that wait for each other.
const PARALLEL: usize = 8;

/// A virtual environment with the wheel.
struct Environment {
    dir: TempDir,
    /// The directory of pytest and the client.
    libraries: PathBuf,
}

impl Environment {
    fn install(wheel: &Path) -> Self {
        let dir = TempDir::new().expect("a directory");
        let mut venv = Command::new("python3");
        // Debian's Python cannot put pip into the environment without a further package.
        venv.args(["-m", "venv", "--without-pip"]).arg(dir.path());
        run_checked("venv", &mut venv, LIMIT).expect("a virtual environment");
        let mut pip = Command::new("python3");
        pip.args(["-m", "pip", "--python"]).arg(dir.path().join("bin/python"));
        run_checked("pip", pip.args(["install", "--no-index"]).arg(wheel), LIMIT).expect("pip");
        let packages = ["pytest==9.2.0", "pytest-xdist==3.9.0", CONFLUENT_KAFKA];
        let libraries = python_packages("pytest", &packages).expect("pytest");
        Self { dir, libraries }
    }

    /// Returns the command that tests a project. The environment is not activated.
    fn pytest(&self, project: &Project, flags: &str) -> Command {
        let mut pytest = Command::new(self.dir.path().join("bin/python"));
        pytest.args(["-m", "pytest", "-W", "error"]).args(flags.split_whitespace());
        pytest.env("PYTHONPATH", &self.libraries).env("TMPDIR", project.temporary.path());
        pytest.current_dir(&project.dir);
        pytest
    }
}

/// A directory with one file of tests, and the temporary directory of their runs.
struct Project {
    dir: TempDir,
    temporary: TempDir,
}

impl Project {
    fn new(tests: &str) -> Self {
        let dir = TempDir::new().expect("a directory");
        fs::write(dir.path().join("test_project.py"), tests).expect("a file");
        Self { dir, temporary: TempDir::new().expect("a directory") }
    }

    /// Returns the addresses that the parallel tests have published.
    fn addresses(&self) -> Vec<String> {
        let mut addresses = Vec::new();
        for number in 0..PARALLEL {
            addresses.extend(fs::read_to_string(self.dir.path().join(format!("{number}.address"))));
        }
        addresses
    }

    /// Returns the temporary files, except pytest's own, and the addresses that are still served.
    fn leftovers(&self) -> Vec<String> {
        let mut leftovers = self.addresses();
        leftovers.retain(|address| TcpStream::connect(address).is_ok());
        for entry in fs::read_dir(&self.temporary).expect("the directory") {
            let name = entry.expect("an entry").file_name().to_string_lossy().into_owned();
            if !name.starts_with("pytest-of-") {
                leftovers.push(name);
            }
        }
        leftovers
    }
}

#[test]
fn the_fixture_serves_parallel_tests_and_leaves_nothing_behind() {
    let packages = Packages::around_the_tested_binary("1.2.3-rc.4").expect("packaging/build");
    let wheel = packages.wheel().expect("the wheel");
    assert!(wheel.to_string_lossy().contains("/sapwood-1.2.3rc4-py3-none-"), "{wheel:?}");
    let environment = Environment::install(&wheel);
    let mut command = Command::new(environment.dir.path().join("bin/sapwood"));
    run_checked("sapwood", command.arg("--version"), LIMIT).expect("the command is installed");

    let read = |path: &str| fs::read_to_string(workspace().join(path)).expect(path);
    let suite = read("tests/peers/python/wheel_suite.py");
    for (tests, flags, passed) in [
        (python_blocks(&read("docs/guides/test-suites.md")), "", 2),
        (python_blocks(&read("packaging/python/README.md")), "", 1),
        (suite.clone(), "-k single_broker", 4),
        (suite.clone(), "-k parallel_brokers -n 8", PARALLEL),
    ] {
        let project = Project::new(&tests);
        let output = run_checked("pytest", &mut environment.pytest(&project, flags), LIMIT);
        let output = output.unwrap_or_else(|error| panic!("{error:#}"));
        assert!(output.contains(&format!(" {passed} passed")), "{output}");
        assert_eq!(project.leftovers(), [""; 0], "{flags}");
    }
    check_a_killed_runner(&environment, &Project::new(&suite));
}

/// Kills the whole process group of pytest, as a CI service does after a timeout.
fn check_a_killed_runner(environment: &Environment, project: &Project) {
    let mut pytest = environment.pytest(project, "-k parallel_brokers -n 8");
    pytest.env("HANG", "1").stdout(Stdio::null()).process_group(0);
    let mut runner = pytest.spawn().expect("pytest starts");
    let have_started = || (project.addresses().len() == PARALLEL).then_some(());
    let started = wait::until_slowly("all brokers", LIMIT, have_started);
    let running = project.leftovers();
    kill_process_group(Pid::from_child(&runner), Signal::KILL).expect("pytest is killed");
    runner.wait().expect("pytest ends");
    started.expect("all brokers start");
    assert_eq!(running.len(), 2 * PARALLEL, "each has an address and a directory: {running:?}");

    let is_clean = || project.leftovers().is_empty().then_some(());
    let cleaned = wait::until_slowly("the end of all brokers", LIMIT, is_clean);
    assert!(cleaned.is_ok(), "{:?}", project.leftovers());
}

/// Returns the Python examples of a page, as one file.
fn python_blocks(page: &str) -> String {
    let mut code = String::new();
    for rest in page.split("```python\n").skip(1) {
        code.push_str(rest.split_once("```").expect("the end of the block").0);
    }
    code
}
