//! Counts connections by the name and version of the client software.
//!
//! Clients choose these names, so the number of names is limited, and each is only kept while it
//! has connections.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::definition::MetricDefinition;
use super::page::Page;

/// The maximum number of distinct [`Client`] values. Further clients are counted under [`OTHER`].
const NAMES_MAX: usize = 500;

/// The name and version that are reported for clients beyond the maximum.
const OTHER: &str = "other";

/// A listener, and the name and version of a client.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Client {
    listener: Arc<str>,
    name: Box<str>,
    version: Box<str>,
}

/// The number of connections of each client.
#[derive(Debug, Default)]
pub struct Software(Mutex<BTreeMap<Arc<Client>, usize>>);

/// A guard that counts a connection until it is dropped.
#[derive(Debug)]
pub struct SoftwareGuard {
    software: Arc<Software>,
    client: Arc<Client>,
}

impl Software {
    /// Counts a connection whose client has sent its name and version.
    pub fn track(
        self: &Arc<Self>,
        listener: &Arc<str>,
        name: &str,
        version: &str,
    ) -> SoftwareGuard {
        let client = |name: &str, version: &str| Client {
            listener: Arc::clone(listener),
            name: name.into(),
            version: version.into(),
        };
        let mut clients = self.0.lock();
        let mut key = client(name, version);
        if clients.len() >= NAMES_MAX && !clients.contains_key(&key) {
            key = client(OTHER, OTHER);
        }
        let known = clients.get_key_value(&key).map(|(known, _)| Arc::clone(known));
        let client = known.unwrap_or_else(|| Arc::new(key));
        *clients.entry(Arc::clone(&client)).or_default() += 1;
        SoftwareGuard { software: Arc::clone(self), client }
    }

    /// Writes the number of connections of each client.
    pub(super) fn write(&self, definition: &'static MetricDefinition, page: &mut Page) {
        for (client, count) in &*self.0.lock() {
            let labels = [&*client.listener, &*client.name, &*client.version];
            page.sample(definition, &labels, *count as f64);
        }
    }
}

impl SoftwareGuard {
    /// Returns the name and version of the software.
    pub fn name(&self) -> String {
        format!("{} {}", self.client.name, self.client.version)
    }
}

impl Drop for SoftwareGuard {
    fn drop(&mut self) {
        let mut clients = self.software.0.lock();
        match clients.get_mut(&self.client) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(clients.remove(&self.client)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::telemetry::definitions::{CLIENT_CONNECTIONS, DROPPED_SERIES};

    fn lines(software: &Software) -> Vec<String> {
        let mut page = Page::new(&[]);
        software.write(&CLIENT_CONNECTIONS, &mut page);
        let text = page.finish(&DROPPED_SERIES);
        let ours = text.lines().filter(|line| line.starts_with(CLIENT_CONNECTIONS.name));
        ours.map(|line| line.trim_start_matches(CLIENT_CONNECTIONS.name).to_owned()).collect()
    }

    #[test]
    fn a_client_is_reported_while_it_has_connections() {
        let software = Arc::new(Software::default());
        let listener = Arc::from("L");
        let first = software.track(&listener, "a", "1");
        let second = software.track(&listener, "a", "1");
        let one = |count| vec![format!("{{listener=\"L\",software=\"a\",version=\"1\"}} {count}")];
        assert_eq!(lines(&software), one(2));
        drop(first);
        assert_eq!(lines(&software), one(1));
        drop(second);
        assert_eq!(lines(&software), Vec::<String>::new());
    }

    #[test]
    fn clients_beyond_the_maximum_are_counted_together() {
        let software = Arc::new(Software::default());
        let listener = Arc::from("L");
        let guards: Vec<SoftwareGuard> = (0..2 * NAMES_MAX)
            .map(|number| software.track(&listener, "a", &number.to_string()))
            .collect();
        let shown = lines(&software);
        assert_eq!(shown.len(), NAMES_MAX + 1);
        let other = format!("{{listener=\"L\",software=\"other\",version=\"other\"}} {NAMES_MAX}");
        assert!(shown.contains(&other), "{shown:?}");
        drop(guards);
        assert!(lines(&software).is_empty());
    }
}
