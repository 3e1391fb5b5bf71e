//! Clients from before Kafka 0.11 on a joined topic.

use protocol::ErrorCode;
use protocol::batch::message_set::{Budget, Format, from_batches};
use protocol::ids::Offset;
use sapwood_tests::raw_client::{RawClient, one_record};

use super::Joined;

#[tokio::test]
#[ignore = "slow: joins a link"]
async fn message_sets_are_converted_and_forwarded_to_the_source() {
    let link = Joined::start().await;
    let mut client = RawClient::connect(link.brokers[1].address());
    let mut request = one_record("orders", 30_000);
    let batch = request.topic_data[0].partition_data[0].records.take().expect("a batch");
    let mut budget = Budget::for_batches_up_to(1000);
    let set = from_batches(batch, (Format::V0, Offset::ZERO, 1000), &mut budget);
    let set = set.expect("a valid batch").messages;
    let mut write = |version: i16, records: &[u8]| {
        request.topic_data[0].partition_data[0].records = Some(records.to_vec().into());
        let response = client.call(version, &request);
        let result = &response.responses[0].partition_responses[0];
        (result.error_code, result.base_offset)
    };
    for version in 0..=2_i16 {
        assert_eq!(write(version, &set), (0, i64::from(version)));
    }
    assert_eq!(write(0, &set[..set.len() - 1]), (ErrorCode::CorruptMessage.code(), -1));
    link.await_ends(3).await;
}
