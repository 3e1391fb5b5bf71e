//! Limits on the cost of a single request. On a broker with 100 topics, a megabyte of the worst that each API accepts, in every version,
//! must not delay other clients by a tenth of a second. It may take up to forty times its size in memory, and the same in its response.
//!
//! The requests are in [`recipes`], one for each API. The test fails if the broker announces an API without a recipe, so new APIs cannot be
//! forgotten. [`unauthorized`] uses the same recipes to check what a user without permissions can learn.

mod bystander;
mod crowd;
mod fixture;
mod recipes;
mod siege;
mod unauthorized;

use siege::{Attacker, Siege};

fn besiege(attacker: Attacker) {
    let mut siege = Siege::begin(attacker);
    recipes::all(&mut siege);
    siege.end();
}

/// The sieges run one after the other, so that they do not disturb each other's measurements.
#[test]
fn no_request_delays_others_or_costs_many_times_its_size() {
    [Attacker::SuperUser, Attacker::Unauthorized, Attacker::Unauthenticated]
        .into_iter()
        .for_each(besiege);
}
