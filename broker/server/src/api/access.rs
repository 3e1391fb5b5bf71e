//! Authorization: an [`Authorization`] checks a request before its handler runs.
//!
//! Items that the client may not access are removed from the request, so the handler never sees
//! them, and their error is the same whether they exist or not. A response that lists resources is
//! filtered to those that the client may see.

use protocol::codec::RequestBody;

use crate::access::permissions::{Denial, Permissions};

/// Implements the authorization of an [`Api`](super::call::Api).
///
/// | declaration | meaning |
/// |---|---|
/// | `nothing` | Every authenticated client may send the request. |
/// | `Alter on Cluster` | The whole request is denied without this permission. |
/// | `Read on Group(group_id), …` | The whole request is denied without these permissions on the resources that the fields name. |
/// | `Read on each Topic in topics(name)` | Items are denied one by one. This may follow the other forms after a semicolon. |
macro_rules! needs {
    (nothing) => {
        const NEEDS: &str = "";

        fn authorize(&mut self, _: &mut Authorization<'_, Self>) -> Result<(), Denial> {
            Ok(())
        }
    };
    ($operation:ident on each $($each:tt)+) => {
        needs!(; $operation on each $($each)+);
    };
    (
        $($operation:ident on $resource:ident $(($field:ident))?),*
        $(; $each_operation:ident on each $each_resource:ident in $list:ident $(($key:ident))?)?
    ) => {
        const NEEDS: &str = concat!(
            $(stringify!($operation), " on ", stringify!($resource), "; ",)*
            $(stringify!($each_operation), " on each ", stringify!($each_resource))?
        );

        fn authorize(&mut self, authorization: &mut Authorization<'_, Self>) -> Result<(), Denial> {
            $(authorization.permissions.require(Operation::$operation, ResourceType::$resource, needs!(@name self $($field)?))?;)*
            $(authorization.each(self, |request| &mut request.$list, |permissions, item| {
                permissions.require(Operation::$each_operation, ResourceType::$each_resource, &(*item)$(.$key)?)
            });)?
            Ok(())
        }
    };
    (@name $request:ident) => {
        protocol::acl::CLUSTER_NAME
    };
    (@name $request:ident $field:ident) => {
        &$request.$field
    };
}

pub(super) use needs;

/// The authorization of one request.
pub(super) struct Authorization<'a, A: RequestBody> {
    pub(super) permissions: &'a Permissions,
    /// The version of the request.
    pub(super) version: i16,
    pub(super) response_filter: ResponseFilter<A>,
}

/// The changes that authorization makes to the response of the handler.
pub(super) struct ResponseFilter<A: RequestBody> {
    pub(super) redaction: Option<Redaction<A::Response>>,
    /// The denied items, grouped by the reason for the denial. Each group is stored as a request
    /// that contains only those items.
    pub(super) denied: Vec<(Denial, A)>,
}

type Redaction<R> = Box<dyn FnOnce(&mut R) + Send>;

impl<'a, A: RequestBody + Default + 'static> Authorization<'a, A> {
    pub(super) fn new(permissions: &'a Permissions, version: i16) -> Self {
        Self {
            permissions,
            version,
            response_filter: ResponseFilter { redaction: None, denied: Vec::new() },
        }
    }

    /// Removes the items of a list that fail the `check`. The response reports them with their
    /// error.
    pub(super) fn each<T>(
        &mut self,
        request: &mut A,
        list: fn(&mut A) -> &mut Vec<T>,
        mut check: impl FnMut(&Permissions, &T) -> Result<(), Denial>,
    ) {
        let items = list(request);
        let denied = &mut self.response_filter.denied;
        let denial = std::cell::Cell::new(None);
        let is_denied = |item: &mut T| {
            denial.set(check(self.permissions, item).err());
            denial.get().is_some()
        };
        for item in items.extract_if(.., is_denied) {
            let denial = denial.get().expect("the item was just denied");
            let known = denied.iter().position(|(known, _)| *known == denial);
            let index = known.unwrap_or_else(|| {
                denied.push((denial, A::default()));
                denied.len() - 1
            });
            list(&mut denied[index].1).push(item);
        }
    }

    /// Registers `redact`, which removes everything that the client may not see from the handler's
    /// response.
    pub(super) fn redact(
        &mut self,
        redact: impl FnOnce(&Permissions, &mut A::Response) + Send + 'static,
    ) {
        let permissions = self.permissions.clone();
        let earlier = self
            .response_filter
            .redaction
            .replace(Box::new(move |response| redact(&permissions, response)));
        assert!(earlier.is_none(), "a response is redacted once");
    }
}
