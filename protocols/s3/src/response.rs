//! Builds responses.

use api::{ObjectVersion, VersionId};
use bytes::Bytes;
use http::StatusCode;
use protocol_common::{HttpResponse, ResponseBody, ResponseHead};

use crate::{checksum, error::Failure, text, xml::Xml};

/// Id and name of the owner of everything. Only grants decide who may do what.
const OWNER: &str = "holdfast";

pub(crate) struct Response(pub(crate) HttpResponse);

impl Response {
    pub(crate) fn empty(status: StatusCode) -> Response {
        let mut response = HttpResponse::new(ResponseBody::empty());
        *response.status_mut() = status;
        Response(response)
    }

    pub(crate) fn ok() -> Response {
        Response::empty(StatusCode::OK)
    }

    pub(crate) fn no_content() -> Response {
        Response::empty(StatusCode::NO_CONTENT)
    }

    pub(crate) fn document(content_type: &str, body: impl Into<Bytes>) -> Response {
        Response(HttpResponse::new(ResponseBody::full(body))).header("content-type", content_type)
    }

    pub(crate) fn xml(xml: &mut Xml) -> Response {
        Response::document("application/xml", xml.finish())
    }

    pub(crate) fn of_failure(failure: Failure, request_id: &str) -> Response {
        let mut xml = Xml::new("Error");
        xml.add("Code", format_args!("{:?}", failure.code)).add("Message", failure.message);
        failure.details.iter().for_each(|(name, value)| _ = xml.add(name, value));
        let response = Response::xml(xml.add("RequestId", request_id)).status(failure.code.status());
        failure.headers.into_iter().fold(response, |response, (name, value)| response.header(name, value))
    }

    pub(crate) fn status(self, status: StatusCode) -> Response {
        Response(self.0.with_status(status))
    }

    /// See [`ResponseHead::with_header`].
    pub(crate) fn header(self, name: &str, value: impl ToString) -> Response {
        Response(self.0.with_header(name, value))
    }

    pub(crate) fn header_if(self, name: &str, value: Option<impl ToString>) -> Response {
        Response(self.0.with_header_if(name, value))
    }

    /// Adds the header `x-amz-version-id` for a written version. Like Amazon, omits it for the null version.
    pub(crate) fn new_version(self, version: &ObjectVersion) -> Response {
        self.header_if(
            "x-amz-version-id",
            (version.id != VersionId::NULL).then(|| text::version_text(version.id)),
        )
    }

    /// Adds the checksum of a whole object, and its type.
    pub(crate) fn checksum_of(self, version: &ObjectVersion) -> Response {
        let Some(checksum) = &version.description.checksum else { return self };
        self.header(&checksum::header_name(&checksum.algorithm), checksum::object_text(checksum, version))
            .header("x-amz-checksum-type", checksum::type_name(checksum))
    }
}

/// Adds an element that describes the owner, such as `Owner` or `Initiator`.
pub(crate) fn add_owner<'a>(xml: &'a mut Xml, tag: &str) -> &'a mut Xml {
    xml.nest(tag, |xml| _ = xml.add("ID", OWNER).add("DisplayName", OWNER))
}

pub(crate) fn is_owner(id: &str) -> bool {
    id == OWNER
}
