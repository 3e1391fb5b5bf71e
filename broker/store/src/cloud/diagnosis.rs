//! Turns the library's errors into reasons and remedies.
//!
//! Of a response, only the status and the error code are shown. Its text may repeat the request,
//! with the access key and the session token.

use std::error::Error;
use std::iter::successors;

use object_store::RetryError;
use object_store::client::HttpError;
use reqwest::StatusCode;

use crate::failure::{Failure, Operation};
use crate::location::Provider;

pub(super) const CHECK_NETWORK: &str = "check remote.store.endpoint and the network";

/// Explains a failed request to the bucket.
pub(super) fn of_request(
    provider: Provider,
    operation: Operation,
    error: &object_store::Error,
) -> Failure {
    let code = code(error).unwrap_or_default();
    let lacks_object = matches!(error, object_store::Error::NotFound { .. })
        && matches!(operation, Operation::Get | Operation::Delete)
        && !matches!(code, "NoSuchBucket" | "ContainerNotFound");
    if lacks_object {
        return Failure::not_found();
    }
    let reason = reason(error);
    match status(error) {
        Some(status) if is_temporary(status, code) => {
            Failure::unavailable(format!("{reason}; the store is overloaded or unavailable"))
        }
        Some(status) => {
            Failure::refused(format!("{reason}; {}", remedy(provider, operation, status, code)))
        }
        // The library reports no status for S3's redirect to another region.
        None if cause::<RetryError>(error).is_some() && cause::<HttpError>(error).is_none() => {
            Failure::refused("the bucket is in another region; check remote.store.region")
        }
        None if reason.contains("certificate") => Failure::refused(format!(
            "{reason}; install the system's root certificates, or name the file of the store's \
             authority in the variable SSL_CERT_FILE"
        )),
        None => Failure::unavailable(format!("{reason}; {CHECK_NETWORK}")),
    }
}

/// Explains why the library has found no credentials.
pub(super) fn of_credentials(provider: Provider, error: &object_store::Error) -> Failure {
    Failure::refused(format!(
        "there are no credentials ({}); set {}, or give the machine a role or a web identity",
        reason(error),
        credential_keys(provider)
    ))
}

/// Returns the status of the response, if there was one.
pub(super) fn status(error: &object_store::Error) -> Option<StatusCode> {
    cause::<RetryError>(error)?.status()
}

/// Returns the error code in the response, such as `NoSuchKey`. All three APIs use this element.
fn code(error: &object_store::Error) -> Option<&str> {
    let (_, rest) = cause::<RetryError>(error)?.body()?.split_once("<Code>")?;
    let (code, _) = rest.split_once("</Code>")?;
    let is_name = code.len() <= 64 && code.chars().all(|c| c.is_ascii_alphanumeric() || c == '.');
    is_name.then_some(code)
}

fn reason(error: &object_store::Error) -> String {
    match (status(error), code(error)) {
        (Some(status), Some(code)) => format!("the server returned {status} ({code})"),
        (Some(status), None) => format!("the server returned {status}"),
        (None, _) => causes(error).last().map(ToString::to_string).unwrap_or_default(),
    }
}

fn is_temporary(status: StatusCode, code: &str) -> bool {
    let is_transient = matches!(
        status,
        StatusCode::REQUEST_TIMEOUT | StatusCode::CONFLICT | StatusCode::TOO_MANY_REQUESTS
    );
    // The content was delayed or damaged on its way.
    let is_in_transit = matches!(
        code,
        "RequestTimeout" | "BadDigest" | "Md5Mismatch" | "XAmzContentSHA256Mismatch"
    );
    is_transient || is_in_transit || status.is_server_error()
}

fn remedy(provider: Provider, operation: Operation, status: StatusCode, code: &str) -> String {
    let credentials = credential_keys(provider);
    match code {
        "NoSuchBucket" | "ContainerNotFound" | "InvalidBucketName" | "InvalidResourceName" => {
            "create the bucket, or correct remote.store.url".to_owned()
        }
        "SignatureDoesNotMatch" | "InvalidAccessKeyId" | "AuthenticationFailed" => {
            format!("check {credentials}")
        }
        "ExpiredToken" | "InvalidToken" => "renew the session token".to_owned(),
        "RequestTimeTooSkewed" => "correct this machine's clock".to_owned(),
        "AuthorizationHeaderMalformed" => "check remote.store.region".to_owned(),
        _ if code.starts_with("KMS") => "check remote.store.encryption".to_owned(),
        _ if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => {
            format!("grant {}, or check {credentials}", permission(provider, operation))
        }
        _ => "check remote.store.url, remote.store.endpoint and remote.store.region".to_owned(),
    }
}

fn credential_keys(provider: Provider) -> &'static str {
    match provider {
        Provider::S3 => "remote.store.access.key and remote.store.secret.key",
        Provider::Google => "remote.store.secret.key",
        Provider::Azure => "remote.store.account and remote.store.secret.key",
    }
}

fn permission(provider: Provider, operation: Operation) -> &'static str {
    match (provider, operation) {
        (Provider::S3, Operation::Put) => "s3:PutObject (and kms:GenerateDataKey for a KMS key)",
        (Provider::S3, Operation::Get) => "s3:GetObject (and kms:Decrypt for a KMS key)",
        (Provider::S3, Operation::List) => "s3:ListBucket",
        (Provider::S3, Operation::Delete) => "s3:DeleteObject",
        (Provider::Google, Operation::Put) => "storage.objects.create and storage.objects.delete",
        (Provider::Google, Operation::Get) => "storage.objects.get",
        (Provider::Google, Operation::List) => "storage.objects.list",
        (Provider::Google, Operation::Delete) => "storage.objects.delete",
        (Provider::Azure, _) => "the role Storage Blob Data Contributor",
    }
}

fn cause<E: Error + 'static>(error: &object_store::Error) -> Option<&E> {
    causes(error).find_map(|cause| cause.downcast_ref())
}

fn causes(error: &object_store::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    let error: &(dyn Error + 'static) = error;
    successors(Some(error), |&cause| cause.source())
}
