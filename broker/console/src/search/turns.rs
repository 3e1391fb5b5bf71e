//! Turns: a limited number of places, which users share fairly.
//!
//! A request first waits for one of its user's own places, and only then joins the common queue. A user with many requests therefore
//! has no more of them in that queue than any other user.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use server::scheduling::Tenant;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

use crate::allowance::Allowance;

/// The places.
#[derive(Debug)]
pub(crate) struct Turns {
    all: Semaphore,
    per_user: usize,
    /// The places of the users that hold or wait for one.
    users: Mutex<BTreeMap<Tenant, Weak<Semaphore>>>,
}

/// A place, which is free again when this is dropped.
#[derive(Debug)]
pub(crate) struct Turn {
    _common: SemaphorePermit<'static>,
    _own: OwnedSemaphorePermit,
}

impl Turns {
    pub(crate) const fn new(all: usize, per_user: usize) -> Self {
        Self { all: Semaphore::const_new(all), per_user, users: Mutex::new(BTreeMap::new()) }
    }

    /// Waits for a place.
    pub(crate) async fn take(&'static self, user: &Allowance) -> Turn {
        self.take_as(user.tenant()).await
    }

    /// Like [`Self::take`], for a visitor that has no allowance yet.
    pub(crate) async fn take_as(&'static self, tenant: &Tenant) -> Turn {
        let own = self.places_of(tenant).acquire_owned().await.expect("it is never closed");
        Turn { _common: self.all.acquire().await.expect("it is never closed"), _own: own }
    }

    fn places_of(&self, user: &Tenant) -> Arc<Semaphore> {
        let mut users = self.users.lock();
        users.retain(|_, places| places.strong_count() > 0);
        let known = users.get(user).and_then(Weak::upgrade);
        let places = known.unwrap_or_else(|| Arc::new(Semaphore::new(self.per_user)));
        users.insert(user.clone(), Arc::downgrade(&places));
        places
    }
}
