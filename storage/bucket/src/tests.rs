//! Tests against scripted servers. The integration tests use real S3 servers.

#![allow(clippy::unwrap_used)]
#![allow(clippy::disallowed_methods, reason = "tests may use the system directly")]

use std::{sync::Arc, time::Duration};

use core_types::{Error, ErrorKind};
use runtime::sync::Mutex;
use runtime::{Clock, net, time::sleep};
use tls::test_certificates::{Authority, Folder};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio_rustls::TlsAcceptor;

use crate::{Bucket, environment::Environment};

const KEYS: [(&str, &str); 2] = [("AWS_ACCESS_KEY_ID", "KEY"), ("AWS_SECRET_ACCESS_KEY", "secret")];
const ROLE: &str =
    r#"{"AccessKeyId":"ROLE","SecretAccessKey":"s","Token":"t","Expiration":"2099-01-01T00:00:00Z"}"#;
const UNAVAILABLE: ErrorKind = ErrorKind::Unavailable { required: 1, alive: 0 };
const PATIENCE: Duration = Duration::from_millis(800);
/// In a response, makes the server pause for a quarter of [`PATIENCE`].
const PAUSE: char = '~';
/// At the end of a response, makes the server close the connection.
const CLOSE: char = '$';

/// A server that sends prepared responses in order, and then hangs.
#[derive(Clone, Default)]
struct Script {
    responses: Arc<Mutex<Vec<String>>>,
    /// Head of each request, with the number of its connection.
    requests: Arc<Mutex<Vec<(usize, String)>>>,
    port: u16,
}

impl Script {
    async fn start(responses: &[String], tls: Option<TlsAcceptor>) -> Script {
        Script::start_on([127, 0, 0, 1], responses, tls).await
    }

    async fn start_on(ip: [u8; 4], responses: &[String], tls: Option<TlsAcceptor>) -> Script {
        let listener = net::listen((ip, 0).into()).await.unwrap();
        let script = Script { port: listener.local_addr().unwrap().port(), ..Script::default() };
        script.responses.lock().extend(responses.iter().rev().cloned());
        let served = script.clone();
        tokio::spawn(async move {
            for number in 0.. {
                let (script, tls, stream) = (served.clone(), tls.clone(), listener.accept().await.unwrap().0);
                tokio::spawn(async move {
                    match tls {
                        Some(tls) => script.serve(number, tls.accept(stream).await.ok()?).await,
                        None => script.serve(number, stream).await,
                    }
                });
            }
        });
        script
    }

    async fn serve(&self, number: usize, stream: impl AsyncRead + AsyncWrite + Unpin) -> Option<()> {
        let mut stream = BufReader::new(stream);
        loop {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                stream.read_line(&mut head).await.ok().filter(|bytes| *bytes > 0)?;
            }
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            self.requests.lock().push((number, head));
            let response = self.responses.lock().pop();
            let Some(response) = response else { return std::future::pending().await };
            // Reads like a slow link: 16 MiB take more than twice the patience.
            let mut body = vec![0; length.unwrap_or(0)];
            for chunk in body.chunks_mut(256 << 10) {
                stream.read_exact(chunk).await.ok()?;
                sleep(PATIENCE / 25).await;
            }
            for (index, part) in response.trim_end_matches(CLOSE).split(PAUSE).enumerate() {
                if index > 0 {
                    sleep(PATIENCE / 4).await;
                }
                stream.write_all(part.as_bytes()).await.ok()?;
                stream.flush().await.ok()?;
            }
            if response.ends_with(CLOSE) {
                return None;
            }
        }
    }

    fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.port)
    }

    fn url(&self) -> String {
        format!("s3://b/p?endpoint={}", self.endpoint())
    }

    async fn open(&self, variables: &[(&str, &str)]) -> Result<Bucket, Error> {
        Bucket::open_with(&self.url(), variables).await
    }

    fn head(&self, index: usize) -> String {
        self.requests.lock()[index].1.clone()
    }

    fn connections(&self) -> Vec<usize> {
        self.requests.lock().iter().map(|(number, _)| *number).collect()
    }
}

fn response(status: u16, body: &str) -> String {
    let length = body.replace(PAUSE, "").len();
    format!("HTTP/1.1 {status} X\r\netag: \"1\"\r\ncontent-length: {length}\r\n\r\n{body}")
}

fn rejection(status: u16, code: &str) -> String {
    response(status, &format!("<Error>\n<Code>{code}</Code><Region>r2</Region><Token>secret</Token></Error>"))
}

async fn bucket_with(responses: &[String]) -> (Bucket, Script) {
    let script = Script::start(responses, None).await;
    (script.open(&KEYS).await.unwrap(), script)
}

/// Works as [`bucket_with`], but the bucket waits only for [`PATIENCE`].
async fn impatient_bucket_with(responses: &[String]) -> (Bucket, Script) {
    let script = Script::start(responses, None).await;
    (Bucket::open_in(&script.url(), &Environment::new(&KEYS), PATIENCE).await.unwrap(), script)
}

#[track_caller]
fn assert_fails<T: std::fmt::Debug>(result: Result<T, Error>, kind: ErrorKind, reason: &str) {
    let error = result.unwrap_err();
    assert!(error.kind == kind && error.message.contains(reason), "{error:?}");
    assert!(!error.message.contains("secret") && !error.message.contains(['\n', '<']), "{error}");
}

#[tokio::test]
async fn connections_are_reused_and_replaced_when_the_server_closes_them() {
    let ok = response(200, "x");
    let (bucket, script) = bucket_with(&[ok.clone(), ok.clone(), format!("{ok}{CLOSE}"), ok]).await;
    bucket.put("f/a", "abc".into()).await.unwrap();
    for _ in 0..3 {
        assert_eq!(bucket.clone().get("f/a", 1).await.unwrap(), "x");
    }
    assert_eq!(script.connections(), [0, 0, 0, 1]);
    assert_eq!(bucket.endpoint(), ("127.0.0.1".to_owned(), script.port));
    let put = script.head(0);
    assert!(put.starts_with("PUT /b/p/f/a HTTP/1.1\r\n"), "{put}");
    assert!(put.contains("x-amz-checksum-sha256: ungWv48Bz+pBQUDeXa4iI7ADYaOWF3qctBD/YfIAFa0="), "{put}");
}

#[tokio::test]
async fn a_short_failure_is_retried_and_a_long_one_is_reported() {
    let cut_off = format!("HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\na{CLOSE}");
    let mut responses = vec![rejection(503, "SlowDown"), cut_off, response(200, "abc")];
    responses.extend(vec![rejection(500, "InternalError"); 5]);
    let (bucket, _script) = bucket_with(&responses).await;
    assert_eq!(bucket.get("a", 3).await.unwrap(), "abc");
    assert_fails(bucket.get("a", 3).await, UNAVAILABLE, "answers 500 InternalError");
}

#[tokio::test]
async fn a_conditional_put_outlasts_a_conflict_and_reports_an_existing_object() {
    let responses = [rejection(409, "ConditionalRequestConflict"), rejection(412, "PreconditionFailed")];
    let (bucket, script) = bucket_with(&responses).await;
    assert_fails(bucket.put_if_absent("a", "x".into()).await, ErrorKind::AlreadyExists, "exists already");
    assert!(script.head(1).contains("if-none-match: *"), "{}", script.head(1));
}

#[tokio::test]
async fn each_rejection_has_its_kind_and_reason() {
    for (response, kind, reason) in [
        (rejection(404, "NoSuchKey"), ErrorKind::NotFound, "s3://b/p/a: the object does not exist"),
        (rejection(404, "NoSuchBucket"), ErrorKind::Invalid, "the bucket does not exist"),
        (response(404, "<html>"), ErrorKind::Invalid, "the endpoint is wrong"),
        (rejection(301, "PermanentRedirect"), ErrorKind::Invalid, "add region=r2"),
        (rejection(400, "AuthorizationHeaderMalformed"), ErrorKind::Invalid, "add region=r2"),
        (rejection(400, "ExpiredToken"), ErrorKind::PermissionDenied, "400 ExpiredToken"),
        (rejection(403, "two\nlines"), ErrorKind::PermissionDenied, "403 Forbidden"),
        (rejection(400, "QuotaExceeded"), UNAVAILABLE, "400 QuotaExceeded"),
    ] {
        assert_fails(bucket_with(&[response]).await.0.get("a", 9).await, kind, reason);
    }
    let responses = [vec![rejection(404, "NoSuchKey")], vec![response(200, "<secret"); 4]].concat();
    let (bucket, _script) = bucket_with(&responses).await;
    bucket.delete("a").await.unwrap();
    assert_fails(bucket.list("").await, UNAVAILABLE, "not valid for S3");
    for name in ["", "../a", "a/", "a//b"] {
        assert_fails(bucket.delete(name).await, ErrorKind::Invalid, "not a valid name");
    }
}

#[tokio::test]
async fn a_long_response_is_rejected_before_it_ends() {
    for start in ["content-length: 1000000000000\r\n\r\n", "transfer-encoding: chunked\r\n\r\n4\r\nabcd\r\n"]
    {
        let (bucket, _script) = bucket_with(&[format!("HTTP/1.1 200 OK\r\n{start}")]).await;
        assert_fails(bucket.get("a", 3).await, ErrorKind::Corrupt, "longer than 3 bytes");
    }
}

fn page(keys: &[&str], rest: &str) -> String {
    let object = "<Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>";
    let objects: Vec<String> = keys.iter().map(|key| format!("<Contents><Key>{key}</Key>{object}")).collect();
    response(200, &format!("<ListBucketResult>{}{rest}</ListBucketResult>", objects.concat()))
}

const MORE_PAGES: &str = "<IsTruncated>true</IsTruncated><NextContinuationToken>next</NextContinuationToken>";
const LAST_PAGE: &str = "<IsTruncated>false</IsTruncated>";

#[tokio::test]
async fn a_list_has_all_pages_and_no_folders() {
    let (bucket, script) = bucket_with(&[
        page(&["p/f/", "p/f/c"], MORE_PAGES),
        page(&["p/f/a"], &format!("{LAST_PAGE}<CommonPrefixes><Prefix>p/f/b/</Prefix></CommonPrefixes>")),
    ])
    .await;
    assert_eq!(bucket.list("f").await.unwrap(), ["a", "c"]);
    assert!(script.head(1).contains("continuation-token=next"));
}

#[tokio::test]
async fn a_faulty_page_does_not_end_a_list() {
    for faulty in [
        rejection(200, "InternalError"),
        response(200, ""),
        response(200, "<html><body>Please log in</body></html>"),
        response(200, &format!("<ListBucketResult>{LAST_PAGE}")),
        page(&["p/f/b"], ""),
        page(&["p/f/b"], "<IsTruncated>true</IsTruncated>"),
        page(&["p/f/b"], "<IsTruncated>true</IsTruncated><NextContinuationToken/>"),
    ] {
        let responses = [page(&["p/f/a"], MORE_PAGES), faulty.clone(), page(&["p/f/b", "p/f/c"], LAST_PAGE)];
        assert_eq!(bucket_with(&responses).await.0.list("f").await.unwrap(), ["a", "b", "c"], "{faulty}");
    }
}

#[tokio::test]
async fn a_bucket_that_waits_outlasts_an_overload_and_reports_it() {
    let responses = [vec![rejection(503, "SlowDown"); 5], vec![response(200, "abc")]].concat();
    let reports = Arc::new(Mutex::new(Vec::new()));
    let reported = reports.clone();
    let bucket =
        bucket_with(&responses).await.0.with_waiting(move |error| reported.lock().push(error.clone()));
    assert_eq!(bucket.get("a", 3).await.unwrap(), "abc");
    assert_fails::<()>(Err(reports.lock().remove(0)), UNAVAILABLE, "503 SlowDown");
}

#[tokio::test]
#[ignore = "cargo xtask test --long delays"]
async fn a_server_that_hangs_fails_the_request_without_a_retry() {
    let (bucket, script) =
        impatient_bucket_with(&["HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\na".into()]).await;
    assert_fails(bucket.get("a", 3).await, UNAVAILABLE, "has not answered for 800ms");
    let silent = net::listen(([127, 0, 0, 1], 0).into()).await.unwrap();
    let url = format!("s3://b?endpoint=https://{}", silent.local_addr().unwrap());
    let folder = Folder::new("bucket-hangs");
    folder.write("ca.pem", &Authority::new("store").pem);
    let file = folder.path("ca.pem");
    let environment = Environment::new(&[KEYS[0], KEYS[1], ("AWS_CA_BUNDLE", file.to_str().unwrap())]);
    let encrypted = Bucket::open_in(&url, &environment, PATIENCE).await.unwrap();
    let (put, handshake) = tokio::join!(bucket.put("a", vec![0; 16 << 20].into()), encrypted.delete("a"));
    assert_fails(put, UNAVAILABLE, "has not answered for 1.6s");
    assert_fails(handshake, UNAVAILABLE, "has not answered for 800ms");
    assert_eq!(script.connections().len(), 2);
}

#[tokio::test]
#[ignore = "cargo xtask test --long delays"]
async fn slow_transfers_succeed_while_they_make_progress() {
    let (upload, _script) = impatient_bucket_with(&[response(200, "")]).await;
    let (download, _script) = impatient_bucket_with(&[response(200, "a~b~c~d~e~f~g~h")]).await;
    let clock = Clock::real();
    let started = clock.time_since_boot();
    let (put, get) = tokio::join!(upload.put("a", vec![0; 16 << 20].into()), download.get("a", 8));
    assert_eq!((put, get), (Ok(()), Ok("abcdefgh".into())));
    assert!(clock.time_since_boot() - started > 2 * PATIENCE);
}

#[tokio::test]
async fn https_requires_a_trusted_certificate_for_the_host() {
    let (authority, folder) = (Authority::new("store"), Folder::new("bucket-https"));
    folder.put(&authority.sign("localhost", 2099));
    folder.write("ca.pem", &authority.pem);
    folder.write("other.pem", &Authority::new("other").pem);
    let certificates = tls::Certificates::load(folder.files(None), Clock::real()).await.unwrap();
    let script = Script::start(&vec![response(200, "x"); 2], Some(certificates.server_config().into())).await;
    let impostor = Script::start_on([127, 0, 0, 2], &[], Some(certificates.server_config().into())).await;
    let (server, impostor) = (format!("localhost:{}", script.port), format!("127.0.0.2:{}", impostor.port));
    let open = async |host: &str, variable: &str, file: &str| {
        let (url, file) = (format!("s3://b?endpoint=https://{host}"), folder.path(file));
        Bucket::open_with(&url, &[KEYS[0], KEYS[1], (variable, file.to_str().unwrap())]).await.unwrap()
    };
    let trusting = open(&server, "AWS_CA_BUNDLE", "ca.pem").await;
    trusting.put("a", vec![0; 1 << 20].into()).await.unwrap();
    assert_eq!(trusting.get("a", 1).await.unwrap(), "x");
    assert_eq!(script.connections(), [0, 0]);
    for (host, file, reason) in [
        (&server, "other.pem", "UnknownIssuer"),
        (&impostor, "ca.pem", "not valid for name"),
        (&server, "server.key", "no certificate"),
        (&server, "missing.pem", "cannot read"),
    ] {
        assert_fails(open(host, "SSL_CERT_FILE", file).await.get("a", 1).await, UNAVAILABLE, reason);
    }
}

#[tokio::test]
async fn a_self_signed_certificate_must_be_in_the_bundle_and_valid_for_the_host() {
    let folder = Folder::new("bucket-self-signed");
    let self_signed = |host: &str, last_year: i32| {
        let mut parameters = rcgen::CertificateParams::new([host.to_owned()]).unwrap();
        parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        parameters.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let key = rcgen::KeyPair::generate().unwrap();
        (parameters.self_signed(&key).unwrap(), key)
    };
    let get = async |(certificate, key): &(rcgen::Certificate, rcgen::KeyPair),
                     trusted: &rcgen::Certificate| {
        let config =
            rustls::ServerConfig::builder_with_provider(rustls::crypto::ring::default_provider().into());
        let config = config.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        let key = rustls::pki_types::PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let config = config.with_single_cert(vec![certificate.der().clone()], key).unwrap();
        let script = Script::start(&[response(200, "x")], Some(Arc::new(config).into())).await;

        let file = folder.path(&script.port.to_string());
        std::fs::write(&file, trusted.pem()).unwrap();
        let variables = [KEYS[0], KEYS[1], ("AWS_CA_BUNDLE", file.to_str().unwrap())];
        Bucket::open_with(&script.url().replace("http:", "https:"), &variables).await?.get("a", 1).await
    };

    let [good, other, expired, misnamed] =
        [("127.0.0.1", 2099), ("127.0.0.1", 2099), ("127.0.0.1", 2001), ("127.0.0.2", 2099)]
            .map(|(host, last_year)| self_signed(host, last_year));
    assert_eq!(get(&good, &good.0).await.unwrap(), "x");
    let refused = tokio::join!(get(&other, &good.0), get(&expired, &expired.0), get(&misnamed, &misnamed.0));
    assert_fails(refused.0, UNAVAILABLE, "UnknownIssuer");
    assert_fails(refused.1, UNAVAILABLE, "expired");
    assert_fails(refused.2, UNAVAILABLE, "not valid for name");
}

#[tokio::test]
async fn keys_come_from_the_environment_or_else_from_the_current_file() {
    let script = Script::start(&vec![response(200, ""); 4], None).await;
    let folder = Folder::new("bucket-keys");
    let path = folder.path("credentials");
    let file = ("AWS_SHARED_CREDENTIALS_FILE", path.to_str().unwrap());
    let signed = async |variables: &[(&str, &str)]| {
        script.open(variables).await?.delete("a").await?;
        Ok(script.head(script.connections().len() - 1))
    };
    let denied = ErrorKind::PermissionDenied;
    assert_fails(signed(&[file, ("AWS_EC2_METADATA_DISABLED", "true")]).await, denied, "no credentials: set");
    let text = "[default]\r\n# aws_session_token = old\r\naws_access_key_id = ONE\r\n\
                aws_secret_access_key=secret\r\n\
                [ other ]\nAWS_ACCESS_KEY_ID=TWO\naws_secret_access_key = secret\naws_session_token = a=b\n\
                [half]\naws_secret_access_key = secret\n";
    folder.write("credentials", text);
    let head = signed(&[file]).await.unwrap();
    assert!(head.contains("Credential=ONE/") && !head.contains("security-token"), "{head}");
    let head = signed(&[file, ("AWS_PROFILE", "other")]).await.unwrap();
    assert!(head.contains("Credential=TWO/") && head.contains("x-amz-security-token: a=b"), "{head}");
    assert!(signed(&[file, KEYS[0], KEYS[1]]).await.unwrap().contains("Credential=KEY/"));
    std::fs::create_dir(folder.path(".aws")).unwrap();
    folder.write(".aws/credentials", &text.replace("ONE", "HOME"));
    assert!(
        signed(&[("HOME", folder.path("").to_str().unwrap())]).await.unwrap().contains("Credential=HOME/")
    );

    assert_fails(signed(&[file, ("AWS_PROFILE", "half")]).await, denied, "only one of");
    assert_fails(signed(&[file, ("AWS_PROFILE", "none")]).await, denied, "`none`");
    assert_fails(signed(&[file, KEYS[1]]).await, denied, "the environment has only one of");
    assert_fails(
        signed(&[KEYS[0], KEYS[1], ("AWS_SESSION_TOKEN", "secret\n")]).await,
        denied,
        "not printable",
    );
}

#[tokio::test]
async fn without_keys_the_role_of_the_machine_or_container_is_used() {
    let script =
        Script::start(&["token", "name", ROLE, "", "", ROLE, ""].map(|it| response(200, it)), None).await;
    let endpoint = script.endpoint();
    let machine = [("AWS_EC2_METADATA_SERVICE_ENDPOINT", endpoint.as_str())];
    let bucket = script.open(&machine).await.unwrap();
    for request in [3, 4] {
        bucket.delete("a").await.unwrap();
        assert!(script.head(request).contains("Credential=ROLE/"));
    }

    let folder = Folder::new("bucket-role");
    let path = folder.path("token");
    let container = [
        ("AWS_CONTAINER_CREDENTIALS_FULL_URI", endpoint.as_str()),
        ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", path.to_str().unwrap()),
    ];
    folder.write("token", "secret\n");
    assert_fails(script.open(&container).await, ErrorKind::PermissionDenied, "TOKEN_FILE is not usable");
    folder.write("token", "secret");
    script.open(&container).await.unwrap().delete("a").await.unwrap();
    assert!(script.head(6).contains("Credential=ROLE/"));

    let hanging = script.open(&machine).await.unwrap();
    assert_fails(
        hanging.list("").await,
        ErrorKind::PermissionDenied,
        "no credentials: set AWS_ACCESS_KEY_ID",
    );
}

#[tokio::test]
async fn the_metadata_service_is_not_asked_if_it_is_disabled_or_another_source_is_named() {
    // Each bucket gets the address of this mock, so that even a faulty build reaches no real metadata service.
    let metadata = Script::start(&vec![rejection(404, "NotFound"); 9], None).await;
    let metadata_endpoint = metadata.endpoint();
    let script = Script::start(&[ROLE, "", ROLE, ""].map(|it| response(200, it)), None).await;
    let delete = async |variables: &[(&str, &str)]| {
        let mock = [("AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata_endpoint.as_str())];
        let deleted = script.open(&[&mock, variables].concat()).await?.delete("a").await;
        assert!(metadata.connections().is_empty(), "{variables:?}");
        deleted
    };

    let endpoint = script.endpoint();
    let agent = ("AWS_CONTAINER_CREDENTIALS_FULL_URI", endpoint.as_str());
    delete(&[agent, ("AWS_EC2_METADATA_DISABLED", "true")]).await.unwrap();
    assert!(!script.head(0).contains("authorization") && script.head(1).contains("Credential=ROLE/"));
    delete(&[agent, ("AWS_CONTAINER_AUTHORIZATION_TOKEN", "open sesame")]).await.unwrap();
    assert!(script.head(2).contains("authorization: open sesame\r\n") && !script.head(3).contains("sesame"));

    for (variable, reason) in [
        (("AWS_WEB_IDENTITY_TOKEN_FILE", "token"), "needs AWS_ROLE_ARN"),
        (("AWS_EC2_METADATA_DISABLED", "True"), "AWS_EC2_METADATA_DISABLED is set"),
    ] {
        assert_fails(delete(&[variable]).await, ErrorKind::PermissionDenied, reason);
    }
}

#[test]
fn the_futures_can_move_between_threads() {
    fn assert_send(_: impl Send) {}
    assert_send(async {
        let bucket = Bucket::open("").await?;
        bucket.put("", bucket.get("", 0).await?).await?;
        bucket.delete(&bucket.list("").await?.concat()).await
    });
}
