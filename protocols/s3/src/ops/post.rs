//! Stores the file of an HTML form as an object.

use api::{ObjectAction, ObjectDescription, ObjectVersion, ObjectWrite};
use bytes::Bytes;
use http::StatusCode;

use super::locks;
use crate::{
    call::Call,
    description::{self, MAX_OBJECT_TAGS, STORED_HEADERS},
    error::{Code, Outcome, invalid_argument, too_small},
    form::{self, FileDecoder, Form, MAX_FIELDS_BYTES},
    google,
    payload::{MAX_BYTES, Payload},
    protections,
    request::checked_key,
    response::Response,
    routing::Operation,
    signature::Signature,
    text,
    xml::{Element, Xml},
};

/// Maximum number of pieces in which the fields may arrive. Each piece makes the server decode all of them again.
const MAX_PIECES: usize = 256;

pub(super) async fn object(call: &mut Call) -> Outcome<Response> {
    let boundary = form::boundary(call.request.header("content-type").unwrap_or_default())?;
    let (mut form, decoder, first_bytes) = receive_fields(call, &boundary).await?;
    call.log_in(Signature::of_form(&call.request, |name| form.field(name))?)?;
    call.check_login()?;
    let key = form
        .field("key")
        .map(|key| key.replace("${filename}", &form.file_name))
        .filter(|key| !key.is_empty());
    let key =
        key.ok_or_else(|| invalid_argument("key", "", "Bucket POST must contain a field named 'key'."))?;
    call.request.name.key = checked_key(&key)?;
    form.fields.insert("key".to_owned(), key);
    let sizes = form.check_policy(&call.request.name.bucket, call.now_s())?;
    call.allow_early(ObjectAction::PutObject).await?;

    // `use_fields` replaces the headers, because the policy covers only the fields. So read the length first.
    let expected = call.request.content_length().unwrap_or(MAX_BYTES).min(MAX_BYTES);
    let description = use_fields(call, &form)?;
    let mut write = ObjectWrite {
        name: call.request.name.clone(),
        description,
        is_posted: true,
        ..ObjectWrite::default()
    };
    let mut payload = Payload::of_form(&call.request, decoder, *sizes.end())?;
    payload.read_checksum(&call.request)?;
    call.objects.check_write(&write).await?;
    let (mut writer, mut batch) = call.writer(expected).await?;
    let received = call.receive(payload, vec![first_bytes], &mut *writer, &mut batch).await?;
    if received.size < *sizes.start() {
        return Err(too_small());
    }
    (write.description.etag, write.description.checksum) = (received.etag, Some(received.checksum));
    let version = writer.put_object(write).await?;
    Ok(success(call, &form, &version))
}

/// Returns the fields before the file, the decoder of the file, and the bytes that have arrived after the fields.
async fn receive_fields(call: &mut Call, boundary: &str) -> Outcome<(Form, FileDecoder, Bytes)> {
    let (_memory, mut body) = (call.reserve(4 * MAX_FIELDS_BYTES).await?, Vec::new());
    for _ in 0..MAX_PIECES {
        body.extend_from_slice(&call.body.next_bytes().await?.ok_or_else(form::malformed)?);
        if let Some((form, decoder, at)) = Form::parse(&body, boundary)? {
            return Ok((form, decoder, Bytes::from(body).slice(at..)));
        }
        if body.len() >= MAX_FIELDS_BYTES {
            break;
        }
    }
    Err(Code::MaxPostPreDataLengthExceededError
        .with("Your POST request fields preceding the upload file were too large."))
}

/// Makes the fields the request's only headers, and returns what they say about the object.
fn use_fields(call: &mut Call, form: &Form) -> Outcome<ObjectDescription> {
    let request = &mut call.request;
    request.sent_headers.clear();
    request.other_headers.clear();
    for (name, value) in &form.fields {
        match name.as_str() {
            "acl" => request.add_header("x-amz-acl", value)?,
            _ if request.is_extension(name)
                || name == "content-md5"
                || STORED_HEADERS.contains(&name.as_str()) =>
            {
                request.add_header(name, value)?;
            }
            _ => {}
        }
    }
    if request.is_for_google {
        google::translate(request)?;
        google::prepare(request, Operation::PostObject)?;
    }
    protections::check(request, call.server.encrypts_objects())?;
    let mut description = locks::describe_new_version(call)?;
    if let Some(tagging) = form.field("tagging") {
        description.tags = description::tags_in_xml(
            description::tag_set(&Element::parse(tagging.as_bytes())?)?,
            MAX_OBJECT_TAGS,
        )?;
    }
    Ok(description)
}

fn success(call: &Call, form: &Form, version: &ObjectVersion) -> Response {
    let (name, etag, mut location) =
        (&call.request.name, text::quoted(&version.description.etag), call.object_url());
    let redirect = form.field("success_action_redirect").or(form.field("redirect"));
    let response = match (
        redirect.filter(|url| url.starts_with("http://") || url.starts_with("https://")),
        form.field("success_action_status"),
    ) {
        (Some(url), _) => {
            let [bucket, key, etag] = [&name.bucket, &name.key, &etag].map(|it| text::escape_parameter(it));
            location = format!(
                "{url}{}bucket={bucket}&key={key}&etag={etag}",
                if url.contains('?') { '&' } else { '?' }
            );
            Response::empty(StatusCode::SEE_OTHER)
        }
        (None, Some("201")) => {
            let mut xml = Xml::new("PostResponse");
            xml.add("Location", &location)
                .add("Bucket", &name.bucket)
                .add("Key", &name.key)
                .add("ETag", &etag);
            Response::xml(&mut xml).status(StatusCode::CREATED)
        }
        (None, Some("200")) => Response::ok(),
        (None, _) => Response::no_content(),
    };
    call.confirm_write(
        response.header("location", location).header("etag", etag).checksum_of(version),
        version,
    )
}
