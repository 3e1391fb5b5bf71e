//! Forwards changes to the controller, and converts its decisions for the response.

use engine::controller::{ApiError, SubmitError, TypedRequest};
use protocol::StrBytes;

use crate::Broker;

/// Submits to the controller the items that have not been refused yet. Returns an outcome for each
/// item, in the order of `requested`.
pub(super) async fn decide<T, A, R>(
    broker: &Broker,
    requested: Vec<Result<T, ApiError>>,
    to_request: impl FnOnce(Vec<T>) -> A,
) -> Vec<Result<R, ApiError>>
where
    A: TypedRequest<Reply = Vec<Result<R, ApiError>>>,
{
    decide_with(requested, |items| broker.node.controller.submit(to_request(items))).await
}

/// Like [`decide`], but calls `submit` to reach the controller.
pub(super) async fn decide_with<T, R, F>(
    requested: Vec<Result<T, ApiError>>,
    submit: impl FnOnce(Vec<T>) -> F,
) -> Vec<Result<R, ApiError>>
where
    F: Future<Output = Result<Vec<Result<R, ApiError>>, SubmitError>>,
{
    let refused: Vec<Option<ApiError>> =
        requested.iter().map(|item| item.as_ref().err().cloned()).collect();
    let left: Vec<T> = requested.into_iter().flatten().collect();
    let decided = if left.is_empty() { Ok(Vec::new()) } else { submit(left).await };
    let mut decided = decided.map(Vec::into_iter).map_err(ApiError::from);
    let outcome = |refused| match (refused, &mut decided) {
        (Some(refusal), _) => Err(refusal),
        (None, Ok(decided)) => decided.next().expect("an outcome for each"),
        (None, Err(refusal)) => Err(refusal.clone()),
    };
    refused.into_iter().map(outcome).collect()
}

/// Submits a single change to the controller.
pub(super) async fn decide_one<A, R>(broker: &Broker, request: A) -> Result<R, ApiError>
where
    A: TypedRequest<Reply = Result<R, ApiError>>,
{
    broker.node.controller.submit(request).await?
}

/// Returns the error code and the message that report an outcome.
pub(super) fn code_and_message(outcome: Result<(), ApiError>) -> (i16, Option<StrBytes>) {
    match outcome {
        Ok(()) => (0, None),
        Err(ApiError { code, message }) => {
            (code.code(), (!message.is_empty()).then(|| StrBytes::from_string(message)))
        }
    }
}
