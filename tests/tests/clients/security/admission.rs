//! Checks the expected results of the admission matrix against a live Kafka.

use sapwood_tests::admission::Matrix;
use sapwood_tests::peers::Kind;
use sapwood_tests::peers::apache::ApacheKafka;

#[test]
#[ignore = "soak tier"]
fn kafka_admits_the_clients_that_the_matrix_expects() {
    let matrix = Matrix::generate();
    let _kafka = ApacheKafka::start_with(|properties| matrix.configure(properties)).expect("Kafka");
    matrix.check(Kind::ApacheKafka);
}
