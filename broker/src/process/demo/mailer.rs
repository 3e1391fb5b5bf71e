//! The mailer: a share group that pretends to send emails. A few fail, and become dead letters.

use std::time::Duration;

use client::admin::{Admin, ConfigChange, Resource};
use client::error::Error;
use client::share::{AcknowledgeType, ShareConsumer, ShareOptions};

use super::context::{DemoContext, topic};
use super::{DEAD_LETTERS, EMAILS};

pub(super) const GROUP: &str = "demo-mailer";

/// The mailer rejects its first email, and then one in this many: about one every ten minutes.
/// The content of an email does not matter, so a dead letter that is replayed is then sent.
const REJECT_EVERY: u64 = 300;

/// Works on the queue until the demo stops.
pub(super) async fn run(context: &DemoContext) -> Result<(), Error> {
    let cluster = context.client(GROUP);
    configure_group(&Admin::new(cluster.clone())).await?;
    let options = ShareOptions::in_group(GROUP);
    let mut consumer = ShareConsumer::new(&cluster, options, vec![topic(EMAILS)]);
    let mut received: u64 = 0;
    while context.pause(Duration::ZERO).await {
        for email in consumer.poll(Duration::from_secs(1)).await? {
            if received.is_multiple_of(REJECT_EVERY) {
                consumer.acknowledge(&email, AcknowledgeType::Reject);
            } else {
                consumer.acknowledge(&email, AcknowledgeType::Accept);
            }
            received += 1;
        }
    }
    consumer.close().await
}

/// Deletes the groups in which a replay keeps its position. Retention deletes the dead letters
/// after that position too, which a later `sapwood dev` would report as lost records.
pub(super) async fn delete_replay_groups(context: &DemoContext) -> Result<(), Error> {
    let admin = Admin::new(context.client("demo"));
    let position = format!("{GROUP}.replay");
    let copy = format!("{GROUP}.replay.kept");
    // The result for each group is ignored: they exist only if the user has replayed.
    admin.delete_groups(&[&position, &copy]).await?;
    Ok(())
}

/// Makes the group start at the first email, and copy the rejected ones to the dead letter topic.
async fn configure_group(admin: &Admin) -> Result<(), Error> {
    let settings = [
        ("share.auto.offset.reset", "earliest"),
        ("errors.deadletterqueue.topic.name", DEAD_LETTERS),
        ("errors.deadletterqueue.copy.record.enable", "true"),
    ];
    let changes = settings.map(|(key, value)| (key.to_owned(), ConfigChange::Set(value.into())));
    admin.alter_configs(&Resource::Group(GROUP.into()), &changes, false).await
}
