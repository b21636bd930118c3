//! The crate `bucket` against real S3 servers. Its unit tests cover TLS, roles, and servers that hang or misbehave.

use std::time::Duration;

use bucket::Bucket;
use core_types::ErrorKind;

use crate::harness::{SeededRng, http, s3::S3Server};

const PIECE_BYTES: u64 = 16 << 20;

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn moto_stores_objects_and_its_failures_are_explained() {
    let Some(mut server) = S3Server::moto() else { return };
    check_objects(&server).await;
    check_missing_bucket(&server).await;
    check_outages(&mut server).await;
    check_pages(&server).await;
    check_object_lock(&server).await;
    // Makes moto check credentials. It has no users, so it rejects every key.
    let headers = [("content-type", "text/plain"), ("content-length", "1")];
    let reset = http::request_with_body(server.address(), ("POST", "/moto-api/reset-auth"), &headers, "0");
    assert_eq!(reset.unwrap().0, 200);
    check_failure(&open(&server, "p").await, ErrorKind::PermissionDenied, "403 InvalidAccessKeyId").await;
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn minio_stores_objects_and_its_failures_are_explained() {
    let Some(mut server) = S3Server::minio() else { return };
    check_objects(&server).await;
    check_missing_bucket(&server).await;
    check_outages(&mut server).await;
    for (variable, code) in [
        ("AWS_ACCESS_KEY_ID", "403 InvalidAccessKeyId"),
        ("AWS_SECRET_ACCESS_KEY", "403 SignatureDoesNotMatch"),
    ] {
        let environment = [&server.environment()[..], &[(variable, "wrong-secret")]].concat();
        let bucket = Bucket::open_with(&server.url("p"), &environment).await.unwrap();
        check_failure(&bucket, ErrorKind::PermissionDenied, code).await;
        // The server answers before it has read the object.
        let error = bucket.put("large", vec![0; PIECE_BYTES as usize].into()).await.unwrap_err();
        assert_eq!(error.kind, ErrorKind::PermissionDenied, "{error}");
    }
}

async fn open(server: &S3Server, prefix: &str) -> Bucket {
    Bucket::open_with(&server.url(prefix), &server.environment()).await.unwrap()
}

async fn check_objects(server: &S3Server) {
    let bucket = open(server, "shop/daily copy+1").await;
    assert!(bucket.list("").await.unwrap().is_empty());
    assert_eq!(bucket.get("CLUSTER", 9).await.unwrap_err().kind, ErrorKind::NotFound);
    for name in ["node-1/b", "node-1/a=1_2.sst", "node-10/c", "CLUSTER"] {
        bucket.put(name, name.into()).await.unwrap();
    }
    open(server, "shop/daily copy+12").await.put("other", "x".into()).await.unwrap();
    assert_eq!(bucket.list("").await.unwrap(), ["CLUSTER"]);
    assert_eq!(bucket.list("node-1").await.unwrap(), ["a=1_2.sst", "b"]);
    assert_eq!(bucket.get("node-1/a=1_2.sst", 16).await.unwrap(), "node-1/a=1_2.sst");
    assert_eq!(bucket.get("node-1/a=1_2.sst", 15).await.unwrap_err().kind, ErrorKind::Corrupt);

    let piece = SeededRng(1).bytes(4096).repeat(PIECE_BYTES as usize / 4096);
    for content in [piece, Vec::new()] {
        bucket.put("node-1/b", content.clone().into()).await.unwrap();
        assert!(bucket.get("node-1/b", PIECE_BYTES).await.unwrap() == content);
    }
    for _ in 0..2 {
        bucket.delete("node-1/b").await.unwrap();
        assert_eq!(bucket.list("node-1").await.unwrap(), ["a=1_2.sst"]);
    }
    for (content, kind) in [("first", None), ("second", Some(ErrorKind::AlreadyExists))] {
        assert_eq!(
            bucket.put_if_absent("node-1/c", content.into()).await.err().map(|error| error.kind),
            kind
        );
    }
    assert_eq!(bucket.get("node-1/c", 9).await.unwrap(), "first");
    assert_eq!(bucket.list_after("node-1", "a=1_2.sst").await.unwrap(), ["c"]);
    let top = open(server, "").await;
    top.put("top", "x".into()).await.unwrap();
    assert_eq!(top.list("").await.unwrap(), ["top"]);
}

async fn check_pages(moto: &S3Server) {
    let bucket = open(moto, "pages").await;
    let names: Vec<String> = (10..55).map(|number| number.to_string()).collect();
    for name in &names {
        bucket.put(name, "x".into()).await.unwrap();
    }
    assert_eq!(bucket.list("").await.unwrap(), names);
    assert_eq!(bucket.list_after("", "12").await.unwrap(), names[3..]);
}

async fn check_object_lock(moto: &S3Server) {
    let created =
        http::request(moto.address(), "PUT", "/locked", &[("x-amz-bucket-object-lock-enabled", "true")]);
    assert_eq!(created.unwrap().0, 200);
    let rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>\
                <DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>\
                </Rule></ObjectLockConfiguration>";
    let headers = [("content-type", "text/xml"), ("content-length", &rule.len().to_string())];
    let configured = http::request_with_body(moto.address(), ("PUT", "/locked?object-lock"), &headers, rule);
    assert_eq!(configured.unwrap().0, 200);
    let url = format!("s3://locked?endpoint=http://{}", moto.address());
    let bucket = Bucket::open_with(&url, &moto.environment()).await.unwrap();
    bucket.put("a", "x".into()).await.unwrap();
    assert_eq!(bucket.get("a", 1).await.unwrap(), "x");
}

async fn check_missing_bucket(server: &S3Server) {
    let url = format!("s3://missing/p?endpoint=http://{}", server.address());
    let bucket = Bucket::open_with(&url, &server.environment()).await.unwrap();
    check_failure(&bucket, ErrorKind::Invalid, "the bucket does not exist").await;
}

async fn check_outages(server: &mut S3Server) {
    let bucket = open(server, "outages").await;
    bucket.put("kept", "content".into()).await.unwrap();
    server.kill();
    check_failure(&bucket, ErrorKind::Unavailable { required: 1, alive: 0 }, "Connection refused").await;
    server.start_again();
    assert_eq!(bucket.get("kept", 9).await.unwrap(), "content");

    server.pause();
    let mut get = Box::pin(bucket.get("kept", 9));
    assert!(tokio::time::timeout(Duration::from_millis(200), &mut get).await.is_err());
    server.resume();
    assert_eq!(get.await.unwrap(), "content");
}

/// Checks that all operations fail with `kind`, and with one short line that contains `reason`.
async fn check_failure(bucket: &Bucket, kind: ErrorKind, reason: &str) {
    let operations = async {
        tokio::join!(bucket.put("a", "x".into()), bucket.get("a", 9), bucket.list("a"), bucket.delete("a"))
    };
    let (put, get, list, delete) = Box::pin(operations).await;
    for error in [put.unwrap_err(), get.unwrap_err(), list.unwrap_err(), delete.unwrap_err()] {
        let message = &error.message;
        assert!(error.kind == kind && message.starts_with("s3://") && message.contains(reason), "{error:?}");
        assert!(
            message.len() < 150 && !message.contains(['\n', '<']) && !message.contains("secret"),
            "{error}"
        );
    }
}
