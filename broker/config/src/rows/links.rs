//! Links to other clusters.

use crate::check::Check;
use crate::row::{READ_ONLY, section};
use crate::value::Secret;

section! {
    /// A [link](moving-in.md) copies topics from another cluster. Its own settings are options of `sapwood link create`.
    Links, "Links";

    /// The key that encrypts the passwords and private keys of links in the metadata log. Use a long random text, the same on all brokers.
    /// If it is not set, a link cannot have such secrets. After a change, give the secrets again with `sapwood link update`.
    /// Sapwood-specific.
    password_encoder_secret: Option<Secret> = "password.encoder.secret", null, Check::Any, READ_ONLY;
}
