//! The README's commands, exactly as they are written: with the default ports.

use sapwood_tests::fixtures::laptop::Laptop;
use sapwood_tests::fixtures::readme::{Reader, modes};

#[test]
fn the_commands_of_the_readme_work_in_every_order() {
    let modes = modes();
    for order in [[0, 1, 2], [0, 2, 1], [1, 0, 2], [1, 2, 0], [2, 0, 1], [2, 1, 0]] {
        Laptop::with_default_ports(|laptop| {
            let mut reader = Reader::new(laptop);
            for index in order {
                reader.run_session(&modes[index]);
            }
        });
    }
}

#[test]
fn the_demo_runs_on_a_cluster_that_names_its_console() {
    Laptop::with_default_ports(|laptop| {
        let dev = laptop.start("dev -n 3 --demo");
        assert_eq!(dev.banner_value("console"), "http://127.0.0.1:9644/");
        dev.stop();
        Reader::new(laptop).run_session("dev -n 3 --demo");
    });
}

#[test]
fn the_suggested_load_test_runs() {
    Laptop::with_default_ports(|laptop| Reader::new(laptop).run_load_test("dev"));
}
