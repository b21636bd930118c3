//! Defines fuzz targets for the heads, bodies, forms and documents of requests. [`TARGETS`] lists them.

use bytes::Bytes;
use runtime::fuzz_inputs::FuzzTarget;

use crate::{
    checksum, conditions, cors, description,
    form::Form,
    google, lifecycle, object_lock,
    payload::Payload,
    protections,
    request::Request,
    routing,
    signature::Signature,
    text,
    xml::{Element, Xml},
};

pub const TARGETS: [FuzzTarget; 3] = [
    FuzzTarget { name: "s3_request", samples: requests, read: request },
    FuzzTarget { name: "s3_form", samples: forms, read: form },
    FuzzTarget { name: "s3_document", samples: documents, read: document },
];

/// The time of the samples' signatures, in seconds since 1970.
const NOW_S: i64 = 1_369_353_600;
const SECRET: &str = "0123456789abcdef";

/// Returns requests as lines: the method and the URI, the headers, an empty line, and the body.
fn requests() -> Vec<Vec<u8>> {
    let credential = "id/20130524/r/s3/aws4_request";
    let samples = [
        format!(
            "PUT /b/k%20?partNumber=1&uploadId=1\nhost:b.localhost\nx-amz-date:20130524T000000Z\n\
             x-amz-content-sha256:STREAMING-UNSIGNED-PAYLOAD-TRAILER\nx-amz-trailer:x-amz-checksum-crc32\n\
             authorization:AWS4-HMAC-SHA256 Credential={credential},Signature=0,\
             SignedHeaders=host;x-amz-date;x-amz-trailer\n\n1\r\na\r\n0\r\nx-amz-checksum-crc32:6Le+Qw==\r\n\r\n"
        ),
        format!(
            "GET /b/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={credential}&X-Amz-Date=20130524T000000Z&\
             X-Amz-Expires=9&X-Amz-SignedHeaders=host&X-Amz-Signature=0&x-amz-tagging=a%3Db\nrange:bytes=1-2\n\n"
        ),
        "PUT /b/k?X-Goog-Algorithm=GOOG4-HMAC-SHA256&X-Goog-Credential=id/20130524/r/storage/goog4_request&\
         X-Goog-Date=20130524T000000Z&X-Goog-Expires=9&X-Goog-SignedHeaders=host&X-Goog-Signature=0&x-goog-meta-a=b&\
         x-goog-hash=crc32c%3DAAAAAA%3D%3D&x-goog-content-length-range=0,1&x-goog-if-generation-match=0\ncontent-length:0\n\n"
            .to_owned(),
        "PUT /b/k?AWSAccessKeyId=id&Expires=1369353600&Signature=0&acl\nif-none-match:*\ncontent-encoding:gzip\n\n".to_owned(),
        "PUT /b/k\nauthorization:AWS id:0\ndate:Fri, 24 May 2013 00:00:00 GMT\ncontent-md5:DMF1ucDxtqgxw5niaXcmYQ==\n\na".to_owned(),
    ];
    samples.map(String::into_bytes).into()
}

fn request(bytes: &[u8]) -> bool {
    let end = bytes.windows(2).position(|pair| pair == b"\n\n").unwrap_or(bytes.len());
    let (mut lines, body) =
        (bytes[..end].split(|byte| *byte == b'\n'), bytes.get(end + 2..).unwrap_or_default());
    let mut first = lines.next().unwrap_or_default().splitn(2, |byte| *byte == b' ');
    let mut head = http::Request::builder()
        .method(first.next().unwrap_or_default())
        .uri(first.next().unwrap_or_default());
    for mut line in lines.take(100).map(|line| line.splitn(2, |byte| *byte == b':')) {
        head = head.header(line.next().unwrap_or_default(), line.next().unwrap_or_default());
    }
    let Some(mut request) = head.body(()).ok().and_then(|head| Request::decode(head, &[], true).ok()) else {
        return false;
    };
    let signature = Signature::of_request(&request, NOW_S);
    assert!(!matches!(&signature, Ok(Some(it)) if it.check(SECRET).is_some()), "a signature was forged");
    let operation = google::translate(&mut request).and_then(|()| routing::route(&request));
    let is_valid = operation.and_then(|operation| google::prepare(&mut request, operation)).is_ok();
    let version = api::ObjectVersion::new(
        api::VersionId::NULL,
        0,
        10,
        description::of_request(&request).unwrap_or_default(),
    );
    let range = conditions::range(&request, &version).ok().flatten();
    assert!(range.is_none_or(|range| range.start < range.end && range.end <= version.size));
    let _ = (conditions::check_read(&request, "", &version, NOW_S), conditions::of_write(&request));
    let _ = (
        request.version(),
        request.part_number(),
        checksum::in_headers(&request),
        protections::check(&request, true),
    );
    let decode = |step: usize| {
        let mut payload = Payload::of_request(&request, None).ok()?;
        payload.read_checksum(&request).ok()?;
        let data = payload.feed(body.chunks(step).map(Bytes::copy_from_slice).collect()).ok()?.concat();
        payload.finish().ok().map(|received| (data, received.etag))
    };
    let whole = decode(usize::MAX);
    assert_eq!(whole, decode(3), "the data depends on how the body arrives");
    is_valid && signature.is_ok() && whole.is_some()
}

fn forms() -> Vec<Vec<u8>> {
    let policy =
        br#"{"expiration":"2013-05-25T00:00:00Z","conditions":[{"bucket":"b"},["starts-with","$key",""],
        ["content-length-range",0,9]]}"#;
    let fields = [
        ("key", "k"),
        ("policy", &text::base64(policy)),
        ("AWSAccessKeyId", "id"),
        ("signature", "0"),
        ("file", "bytes"),
    ];
    let fields = fields.map(|(name, value)| {
        format!("--B\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n")
    });
    vec![(fields.concat() + "--B--\r\n").into_bytes()]
}

fn form(bytes: &[u8]) -> bool {
    let Ok(Some((mut form, mut decoder, at))) = Form::parse(bytes, "B") else { return false };
    bytes[at..].chunks(7).for_each(|part| decoder.feed(part, &mut drop));
    let request = Request::decode(http::Request::new(()), &[], true).expect("the request is empty");
    let is_valid = Signature::of_form(&request, |name| form.field(name)).is_ok()
        && form.check_policy("b", NOW_S).is_ok();
    // Random bytes hardly ever are the Base64 of JSON, so the file is tried as the policy too.
    form.fields.insert(
        "policy".to_owned(),
        text::base64(bytes[at..].split(|byte| *byte == b'\r').next().unwrap_or_default()),
    );
    let _ = form.check_policy("b", NOW_S);
    is_valid && decoder.finish().is_ok()
}

fn documents() -> Vec<Vec<u8>> {
    let samples = [
        "<L><Rule><Status>Enabled</Status><Filter><And><Prefix>a&amp;</Prefix><Tag><Key>k</Key><Value/></Tag></And></Filter>\
         <Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration><NoncurrentVersionExpiration><NoncurrentDays>1\
         </NoncurrentDays></NoncurrentVersionExpiration></Rule></L>",
        "<C><CORSRule><AllowedOrigin>http://*.a</AllowedOrigin><AllowedMethod>GET</AllowedMethod>\
         <AllowedHeader>*</AllowedHeader></CORSRule></C>",
        "<?xml version=\"1.0\"?><Tagging><TagSet><Tag><Key><![CDATA[k]]></Key><Value>&#13;</Value></Tag></TagSet></Tagging>",
        "<N><QueueConfiguration><Queue>arn:aws:sqs:::t</Queue><Event>s3:ObjectCreated:*</Event><Filter><S3Key><FilterRule>\
         <Name>prefix</Name><Value>a</Value></FilterRule></S3Key></Filter></QueueConfiguration></N>",
    ];
    samples.map(|sample| sample.as_bytes().to_vec()).into()
}

fn document(bytes: &[u8]) -> bool {
    let Ok(mut root) = Element::parse(bytes) else { return false };
    let is_cors = cors::check(&root).is_ok();
    let _ = protocol_common::cors::Allowance::find(&cors::rules(&root), "http://b.a", "GET", "range");
    let has_tags = description::tag_set(&root).and_then(|set| description::tags_in_xml(set, 10)).is_ok();
    let _ = Xml::new("Copy").copy(&root).finish();
    let has_events = crate::events::rules(&root, "r").map(|rules| crate::events::xml(&rules)).is_ok();
    let is_lock = object_lock::settings_in(&root).map(object_lock::settings_xml).is_ok()
        || object_lock::retention_in(&root, 0)
            .map(|it| it.map(object_lock::retention_xml))
            .is_ok_and(|it| it.is_some());
    lifecycle::rules(&mut root).is_ok() || is_cors || has_tags || is_lock || has_events
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_inputs_cause_no_panic() {
        super::TARGETS.iter().for_each(|target| target.run(1, 2_000));
    }
}
