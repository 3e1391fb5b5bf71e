//! The screenshot in the README, taken from the demo.

use std::time::Duration;

use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::peers::browser_script;
use sapwood_tests::process::{run_checked, target_dir, wait, workspace};

/// The time that the chart of the lag covers.
const CHART_PERIOD: Duration = Duration::from_secs(300);

/// With `SAPWOOD_REGENERATE`, it replaces `docs/console.png`.
#[test]
#[ignore = "slow: waits until the charts have a shape"]
fn the_screenshot_of_the_readme_shows_records_and_lag() {
    let picture = match std::env::var_os("SAPWOOD_REGENERATE") {
        Some(_) => workspace().join("docs/console.png"),
        None => target_dir().join("console/readme.png"),
    };
    let mut browser = browser_script("console_picture.js").expect("a browser");
    let laptop = Laptop::with_free_ports();
    let demo = laptop.start("dev --demo");
    wait::pause(CHART_PERIOD);
    browser.arg(demo.banner_value("console")).arg(picture);
    run_checked("the browser", &mut browser, Duration::from_secs(300)).expect("a screenshot");
    demo.stop();
}
