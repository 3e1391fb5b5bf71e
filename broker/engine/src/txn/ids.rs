//! The id of a transactional producer.

use crate::machine::string_id;

string_id! {
    /// `transactional.id`: identifies a producer across restarts of its process.
    TransactionalId
}
