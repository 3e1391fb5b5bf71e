//! Links to other clusters.

use crate::check::Check;
use crate::definition::{READ_ONLY, section};
use crate::value::Secret;

section! {
    /// A [link](../migrating/moving-in.md) copies topics from another cluster. Its own settings are
    /// options of `sapwood link create`.
    Links, "Links";

    /// The key that encrypts the passwords and private keys of links in the metadata log. Use at
    /// least 16 random characters, the same on all brokers. If it is not set, a link cannot have
    /// such secrets. After a change, give the secrets again with `sapwood link update`.
    /// Sapwood-specific.
    password_encoder_secret: Option<Secret> = "password.encoder.secret", null, Check::Any, READ_ONLY;
    /// If true, links do not check that this cluster [denies what their source
    /// denies](../migrating/moving-in.md#access). Users can then read the copies without permission
    /// at the source. Sapwood-specific.
    link_allow_wider_access: bool = "link.allow.wider.access", "false", Check::Any, READ_ONLY;
    /// The URLs from which links may get OAuth tokens. Brokers send a link's client secret there,
    /// and the token to its source. Sapwood-specific.
    link_oauthbearer_allowed_urls: Vec<String> = "link.oauthbearer.allowed.urls", "", Check::Any, READ_ONLY;
}
