//! The shape of an API's messages: where the request lists its items, and where the response
//! reports their errors.
//!
//! Refusing a request, denying some of its items, dropping repeated items and counting errors all
//! follow from the shape.

use std::collections::hash_map::Entry;
use std::collections::{HashMap, HashSet};
use std::hash::Hash;

use protocol::{ErrorCode, StrBytes};

use super::convert::wire;

/// An error for a request, or for some of its items.
#[derive(Debug)]
pub(super) struct Rejection {
    /// The version of the request.
    pub(super) version: i16,
    pub(super) code: ErrorCode,
    pub(super) message: Option<StrBytes>,
    /// The maximum number of elements of each list that get the error.
    items_max: usize,
}

impl Rejection {
    pub(super) fn new(version: i16, code: ErrorCode, message: &impl ToString) -> Self {
        let message = Some(wire(&message.to_string()));
        Self { version, code, message, items_max: usize::MAX }
    }

    /// Reports the error for the first item only. One error is enough for the client to see the
    /// failure, and the response to a huge request stays small.
    pub(super) fn for_first_item(self) -> Self {
        Self { items_max: 1, ..self }
    }

    /// Returns the elements of a list that get the error.
    pub(super) fn among<L: IntoIterator>(&self, list: L) -> std::iter::Take<L::IntoIter> {
        list.into_iter().take(self.items_max)
    }
}

/// Implements the methods of [`Api`](super::call::Api) that follow from the shape of its messages.
///
/// | declaration | meaning |
/// |---|---|
/// | `error_code` | The response has an error for the whole request. |
/// | `groups => results(group_id)` | The request lists names. Each result repeats one of the names in its `group_id` field. |
/// | `topics(name) => results` | The request lists items. Each result repeats the item's fields that are named in parentheses. |
/// | `topics(name).partitions(index) => topics.partitions(index)` | The same for topics, with a result for each partition. |
///
/// The forms take these modifiers:
///
/// - `, error_message` after any of the first three forms means that the error has a message.
/// - `{ offset: -1 }` after the last form sets additional fields of a failed result.
/// - `; also a.b` names additional error codes in the response.
/// - `unique` before a list drops repeated items.
macro_rules! shape {
    (error_code $(, $message:ident)? $(; also $($also:tt)+)?) => {
        errors!(error_code $(, $($also)+)?);

        fn refuse(self, rejection: &Rejection) -> Stage<Self::Response> {
            let mut response = Self::Response::default();
            response.error_code = rejection.code.code();
            $(response.$message = rejection.message.clone();)?
            Stage::Ready(response)
        }
    };
    (unique $list:ident => $($rest:tt)+) => {
        shape!($list => $($rest)+);

        fn deduplicate(&mut self) {
            $crate::api::shape::keep_first(&mut self.$list, Clone::clone);
        }
    };
    (unique $list:ident($($key:ident),+) => $($rest:tt)+) => {
        shape!($list($($key),+) => $($rest)+);

        fn deduplicate(&mut self) {
            $crate::api::shape::keep_first(&mut self.$list, |item| ($(item.$key.to_owned(),)+));
        }
    };
    (unique $list:ident($name:ident).$parts:ident$(($index:ident))? => $($rest:tt)+) => {
        shape!($list($name).$parts$(($index))? => $($rest)+);

        fn deduplicate(&mut self) {
            unique_partitions!(&mut self.$list, ($name).$parts$(($index))?);
        }
    };
    ($list:ident => $results:ident($name:ident) $(, $message:ident)? $(; also $($also:tt)+)?) => {
        errors!($results.error_code $(, $($also)+)?);

        fn refuse_items(self, rejection: &Rejection, response: &mut Self::Response) {
            for name in rejection.among(self.$list) {
                let result = $crate::api::shape::push(&mut response.$results);
                (result.$name, result.error_code) = (name, rejection.code.code());
                $(result.$message = rejection.message.clone();)?
            }
        }
    };
    ($list:ident($($key:ident),*) => $results:ident $(, $message:ident)? $(; also $($also:tt)+)?) => {
        errors!($results.error_code $(, $($also)+)?);

        fn refuse_items(self, rejection: &Rejection, response: &mut Self::Response) {
            for _item in rejection.among(self.$list) {
                let result = $crate::api::shape::push(&mut response.$results);
                result.error_code = rejection.code.code();
                $(result.$key = _item.$key.into();)*
                $(result.$message = rejection.message.clone();)?
            }
        }
    };
    (
        $list:ident($($key:ident),+).$parts:ident$(($index:ident))? => $topics:ident.$results:ident($result_index:ident)
        $({ $($field:ident: $value:expr),+ })? $(; also $($also:tt)+)?
    ) => {
        errors!($topics.$results.error_code $(, $($also)+)?);

        fn refuse_items(self, rejection: &Rejection, response: &mut Self::Response) {
            for item in rejection.among(self.$list) {
                let topic = $crate::api::shape::push(&mut response.$topics);
                $(topic.$key = item.$key;)+
                for part in rejection.among(item.$parts) {
                    let result = $crate::api::shape::push(&mut topic.$results);
                    (result.$result_index, result.error_code) = (part$(.$index)?, rejection.code.code());
                    $($(result.$field = $value;)+)?
                }
            }
        }
    };
}

/// Implements [`Api::each_error`](super::call::Api::each_error), given the paths through the lists
/// of a response to its error codes.
macro_rules! errors {
    ($($($step:ident).+),+) => {
        fn each_error(response: &Self::Response, count: &mut dyn FnMut(i16)) {
            $(errors!(@follow response, count, $($step).+);)+
        }
    };
    (@follow $from:ident, $count:ident, $field:ident) => {
        $count($from.$field)
    };
    (@follow $from:ident, $count:ident, $list:ident.$($rest:ident).+) => {
        for element in &$from.$list {
            errors!(@follow element, $count, $($rest).+);
        }
    };
}

/// Returns a result with the error code and message of a `Result<(), ApiError>`.
macro_rules! with_outcome {
    ($result:expr, $outcome:expr) => {{
        let (code, message) = $crate::api::forward::code_and_message($outcome);
        $result.with_error_code(code).with_error_message(message)
    }};
}

/// Drops the repeated partitions from a list of topics, whose fields are given as in
/// `(name).partitions(index)`.
macro_rules! unique_partitions {
    ($topics:expr, ($($key:ident),+).$parts:ident$(($index:ident))?) => {
        $crate::api::shape::keep_first_parts(
            $topics, |topic| ($(topic.$key.to_owned(),)+), |topic| &mut topic.$parts, |part| (*part)$(.$index)?,
        )
    };
}

pub(super) use {errors, shape, unique_partitions, with_outcome};

/// Appends a default element to a list of a response, and returns it.
pub(super) fn push<T: Default>(list: &mut Vec<T>) -> &mut T {
    // A response may have a hundred thousand lists with a single element, and by default each
    // vector would allocate capacity for four.
    if list.is_empty() {
        list.reserve_exact(1);
    }
    list.push(T::default());
    list.last_mut().expect("just pushed")
}

/// Returns a filter that accepts each name only once, so that a response has one result per name.
pub(super) fn once<T, K: Eq + Hash>(name: impl Fn(&T) -> K) -> impl FnMut(&T) -> bool {
    let mut seen = HashSet::new();
    move |item| seen.insert(name(item))
}

/// Keeps the first item of each name.
pub(super) fn keep_first<T, K: Eq + Hash>(items: &mut Vec<T>, name: impl Fn(&T) -> K) {
    if items.len() > 1 {
        items.retain(once(name));
    }
}

/// Keeps only the first occurrence of each partition, even if its topic is named more than once.
pub(super) fn keep_first_parts<T, K: Eq + Hash, P>(
    topics: &mut Vec<T>,
    name: impl Fn(&T) -> K,
    partitions: impl Fn(&mut T) -> &mut Vec<P>,
    index: impl Fn(&P) -> i32,
) {
    if let [topic] = &mut topics[..]
        && partitions(topic).len() == 1
    {
        return;
    }
    let mut known: HashMap<K, HashSet<i32>> = HashMap::new();
    topics.retain_mut(|topic| {
        let entry = known.entry(name(topic));
        let is_new = matches!(entry, Entry::Vacant(_));
        let seen = entry.or_default();
        let partitions = partitions(topic);
        partitions.retain(|partition| seen.insert(index(partition)));
        is_new || !partitions.is_empty()
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_is_kept_only_once() {
        let mut topics = vec![
            ("a", vec![0, 1, 0]),
            ("b", vec![]),
            ("a", vec![1, 2]),
            ("a", vec![0]),
            ("b", vec![]),
        ];
        keep_first_parts(&mut topics, |topic| topic.0, |topic| &mut topic.1, |index| *index);
        assert_eq!(topics, [("a", vec![0, 1]), ("b", vec![]), ("a", vec![2])]);
    }
}
