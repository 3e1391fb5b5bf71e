//! The store in a folder, the settings of all stores, and the errors of a bucket.

use platform::Cursor;
use platform::{Store, StoreErrorKind};
use sapwood_tests::fixtures::store_contract::{self, assert_error, listing, put};
use sapwood_tests::process::{Properties, Sapwood, free_port};
use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::UNIX_EPOCH;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

const SECRET: &str = "never-to-be-shown";

fn folder(root: &Path, is_read_only: bool) -> Arc<dyn Store> {
    store_contract::open(|properties| {
        properties.set("remote.store.url", &format!("file://{}", root.display()));
        properties.set("remote.store.read.only", &is_read_only.to_string());
    })
}

async fn folder_with_backup() -> (TempDir, Arc<dyn Store>) {
    let dir = TempDir::new().expect("a directory");
    let store = folder(dir.path(), false);
    put(&*store, "backups/cluster/1", "backup").await.expect("the backup is written");
    (dir, store)
}

fn set_bucket(properties: &mut Properties, port: u16) {
    properties
        .set("remote.store.url", "s3://records/prefix")
        .set("remote.store.endpoint", &format!("http://127.0.0.1:{port}"))
        .set("remote.store.access.key", "id")
        .set("remote.store.secret.key", SECRET);
}

/// Returns a bucket that fails each request, and the number of its requests.
async fn failing_bucket(status: u16, code: &str) -> (Arc<dyn Store>, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    // S3 repeats the request's session token in some errors.
    let body = format!("<Error><Code>{code}</Code><Message>{SECRET}</Message></Error>");
    let response = format!(
        "HTTP/1.1 {status} No\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            count.fetch_add(1, Ordering::Relaxed);
            let _ = stream.read_u8().await;
            let _ = stream.write_all(response.as_bytes()).await;
            let _ = stream.read_to_end(&mut Vec::new()).await;
        }
    });
    (store_contract::open(|properties| set_bucket(properties, port)), requests)
}

#[tokio::test]
async fn a_folder_meets_the_store_contract_and_keeps_no_empty_directories() {
    let dir = TempDir::new().expect("a directory");
    let root = dir.path().join("not/yet/there");
    store_contract::check(&*folder(&root, false)).await;
    assert!(!root.join("remote-segments").exists());
}

#[tokio::test]
async fn an_unmounted_folder_accepts_no_records_and_reports_none_as_missing() {
    let (dir, store) = folder_with_backup().await;
    fs::rename(dir.path().join("backups/cluster/1"), dir.path().join("backups/.sapwood-1"))
        .expect("only a directory and a temporary file remain");
    for error in [
        put(&*store, "remote-segments/a", "records").await.expect_err("refused"),
        store.get("remote-segments/a", 0..1).await.expect_err("refused"),
        store.list("remote-segments/", &Cursor::Start).await.expect_err("refused"),
    ] {
        assert_error(&error, StoreErrorKind::Refused, &["file://", "mounted"]);
    }
    assert!(!dir.path().join("remote-segments").exists());
}

#[tokio::test]
async fn a_folder_that_is_unmounted_after_a_listing_takes_no_backup() {
    let (dir, store) = folder_with_backup().await;
    assert_eq!(listing(&*store, "backups/").await.len(), 1);
    fs::rename(dir.path().join("backups"), dir.path().join("away"))
        .expect("the backups are moved away");
    let error = put(&*store, "backups/cluster/2", "backup").await.expect_err("refused");
    assert_error(&error, StoreErrorKind::Refused, &["mounted"]);

    // A broker that has seen the empty folder may begin again there.
    assert!(listing(&*store, "backups/").await.is_empty());
    put(&*store, "backups/cluster/2", "backup").await.expect("the backup is written");
}

#[tokio::test]
async fn a_listing_hides_temporary_files_and_removes_stale_ones() {
    let (dir, store) = folder_with_backup().await;
    let [stale, fresh] = ["stale", "fresh"].map(|name| {
        let parent = dir.path().join("remote-segments").join(name);
        fs::create_dir_all(&parent).expect("a directory");
        parent.join(".sapwood-1")
    });
    File::create(&fresh).expect("a file");
    File::create(&stale).and_then(|file| file.set_modified(UNIX_EPOCH)).expect("an old file");

    assert!(listing(&*folder(dir.path(), true), "remote-segments/").await.is_empty());
    assert!(stale.exists(), "a read-only store deletes nothing");
    assert!(listing(&*store, "remote-segments/").await.is_empty());
    assert!(fresh.exists() && !dir.path().join("remote-segments/stale").exists());
}

#[tokio::test]
async fn a_put_succeeds_while_deletions_remove_its_directories() {
    let (_dir, store) = folder_with_backup().await;
    let store = &*store;
    let churn = |key: &'static str| async move {
        for _ in 0..200 {
            put(store, key, "records").await.expect("written");
            assert_eq!(store.get(key, 0..7).await.expect("read"), "records");
            store.delete(key).await.expect("deleted");
        }
    };
    tokio::join!(
        churn("remote-segments/t/0/s/a"),
        churn("remote-segments/t/0/s/b"),
        churn("remote-segments/t/1/s/c")
    );
}

#[tokio::test]
async fn no_key_leads_out_of_the_folder() {
    let (_dir, store) = folder_with_backup().await;
    for key in ["backups/../../a", "/a", "remote-segments//a"] {
        let error = put(&*store, key, "a").await.expect_err("refused");
        assert_error(&error, StoreErrorKind::Refused, &["invalid"]);
    }
}

#[tokio::test]
async fn an_error_of_a_bucket_names_the_remedy_after_one_attempt() {
    use StoreErrorKind::{NotFound, Refused, Unavailable};
    for (status, code, kind, remedy) in [
        (404, "NoSuchKey", NotFound, "does not exist"),
        (404, "NoSuchBucket", Refused, "remote.store.url"),
        (403, "AccessDenied", Refused, "s3:GetObject"),
        (403, "SignatureDoesNotMatch", Refused, "remote.store.secret.key"),
        (403, "RequestTimeTooSkewed", Refused, "clock"),
        (301, "PermanentRedirect", Refused, "remote.store.region"),
        (503, "SlowDown", Unavailable, "SlowDown"),
    ] {
        let (store, requests) = failing_bucket(status, code).await;
        let error = store.get("remote-segments/a", 0..1).await.expect_err("it fails");
        assert_error(&error, kind, &["cannot read s3://records/prefix/remote-segments/a", remedy]);
        assert_eq!(requests.load(Ordering::Relaxed), 1, "{code}");
        let listing = store.list("remote-segments/", &Cursor::Start).await.expect_err("it fails");
        assert_ne!(listing.kind, NotFound, "{listing}");
        assert!(!format!("{error} {listing} {store:?}").contains(SECRET), "{error} {listing}");
    }
}

#[tokio::test]
async fn an_unreachable_store_does_not_stop_the_start() {
    let port = free_port();
    Sapwood::start_with(|properties| set_bucket(properties, port)).expect("the broker serves");
    let store = store_contract::open(|properties| set_bucket(properties, port));
    let error = store.list("remote-segments/", &Cursor::Start).await.expect_err("nothing listens");
    assert_error(&error, StoreErrorKind::Unavailable, &["remote.store.endpoint"]);
}

#[test]
fn malformed_settings_of_the_store_stop_the_start() {
    for (key, value) in [
        ("remote.store.url", "records".to_owned()),
        ("remote.store.url", "s3:///prefix".to_owned()),
        ("remote.store.url", "file://relative".to_owned()),
        ("remote.store.url", "s3://records/a/../b".to_owned()),
        ("remote.store.url", format!("s3://id:{SECRET}@records")),
        ("remote.store.url", format!("az://records?sig={SECRET}")),
        ("remote.store.endpoint", "localhost:9000".to_owned()),
        ("remote.store.secret.key", String::new()),
    ] {
        let started = Sapwood::start_with(|properties| {
            set_bucket(properties, free_port());
            properties.set(key, &value);
        });
        let message = format!("{:#}", started.expect_err("the broker exits"));
        assert!(message.contains(key) && !message.contains(SECRET), "{key}={value}: {message}");
    }
}

/// Regression: a write created the folder again, which would hide objects below a mount point.
#[tokio::test]
async fn a_folder_that_has_vanished_is_not_created_again() {
    let (dir, store) = folder_with_backup().await;
    fs::remove_dir_all(dir.path()).expect("the folder is removed");
    let refused = put(&*store, "backups/cluster/2", "backup").await.expect_err("it has no folder");
    assert_eq!(refused.kind, StoreErrorKind::Unavailable);
    assert!(!dir.path().exists());
}
