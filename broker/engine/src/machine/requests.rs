//! Defines the requests to a state machine together with the types of their replies.

/// Generates the enums `Request` and `Reply` from the rows, and the trait `TypedRequest`, which
/// maps each request type to the reply type in its row. The first line lists the derives of both
/// enums.
macro_rules! requests {
    (($($derived:ident),*) $($(#[$doc:meta])* $request:ident => $reply:ty;)*) => {
        /// A request.
        #[derive($($derived),*)]
        pub enum Request {
            $($(#[$doc])* $request($request),)*
        }

        /// The reply to the request of the same name.
        #[derive($($derived),*)]
        pub enum Reply {
            $($(#[$doc])* $request($reply),)*
        }

        /// A request with a reply of a known type.
        pub trait TypedRequest: Into<Request> + 'static {
            /// The type of its reply.
            type Reply: Send + 'static;
            /// Extracts the reply, or returns `None` if it belongs to another request.
            fn reply(reply: Reply) -> Option<Self::Reply>;
        }

        $(
            impl From<$request> for Request {
                fn from(request: $request) -> Self {
                    Self::$request(request)
                }
            }

            impl TypedRequest for $request {
                type Reply = $reply;
                fn reply(reply: Reply) -> Option<$reply> {
                    match reply {
                        Reply::$request(reply) => Some(reply),
                        _ => None,
                    }
                }
            }
        )*
    };
}

pub(crate) use requests;
