//! Gives an operation its request, its user and its body, and checks its permissions.

use std::{sync::Arc, time::Duration};

use api::{ContentWriter, ObjectAction, ObjectClient, ObjectVersion, Principal};
use bytes::Bytes;
use core_types::MemoryReservation;
use futures_util::TryFutureExt;
use protocol_common::{HttpClient, ObjectServer, RequestBody, UploadBatch, UploadBody, transfer_memory};

use crate::{
    error::{Code, Failure, Outcome},
    google,
    payload::{Payload, Received},
    request::Request,
    response::Response,
    signature::{Signature, v4::Signer},
    xml::Element,
};

/// Size up to which a job runs on the connection's thread, in bytes.
const SMALL_BYTES: usize = 32 << 10;
/// Time for which a request waits for memory.
const MEMORY_LIMIT: Duration = Duration::from_secs(2);
/// Memory reserved per byte of an XML document, and the maximum, in bytes. Four bytes of XML can be a whole element.
const DOCUMENT_MEMORY: (usize, usize) = (40, 24 << 20);

/// Returns the time in seconds since 1970.
pub(crate) fn now_s(server: &ObjectServer) -> i64 {
    (server.setup.clock.wall_micros() / 1_000_000) as i64
}

/// One request in progress.
pub(crate) struct Call {
    pub(crate) server: Arc<ObjectServer>,
    pub(crate) client: Arc<HttpClient>,
    pub(crate) request: Request,
    pub(crate) objects: Arc<dyn ObjectClient>,
    pub(crate) principal: Principal,
    /// `true` if a page of another website has sent a change that no CORS rule allows.
    pub(crate) needs_login: bool,
    pub(crate) body: UploadBody,
    signer: Option<Signer>,
    /// Memory that the call keeps until its end.
    reservations: Vec<MemoryReservation>,
}

impl Call {
    pub(crate) fn new(
        server: Arc<ObjectServer>,
        client: Arc<HttpClient>,
        request: Request,
        body: impl Into<Option<RequestBody>>,
    ) -> Outcome<Call> {
        Ok(Call {
            objects: server.objects(&client, &Principal::Anonymous)?,
            body: body.into().map(|body| UploadBody::new(body, &request.sent_headers)).unwrap_or_default(),
            principal: Principal::Anonymous,
            needs_login: false,
            signer: None,
            reservations: Vec::new(),
            server,
            client,
            request,
        })
    }

    /// Checks a signature. If clients need not log in, an unknown access key is accepted.
    pub(crate) fn log_in(&mut self, signature: Option<Signature>) -> Outcome<()> {
        match signature {
            None if !self.server.authenticator.is_required() => self.client.confirm_login(&self.principal),
            None => {}
            Some(signature) => {
                (self.principal, self.signer) = signature.log_in(&self.server, &self.client)?;
                self.objects = self.server.objects(&self.client, &self.principal)?;
            }
        }
        Ok(())
    }

    /// Checks the token or the password in the header `Authorization`. Only Google's dialect has these.
    pub(crate) async fn log_in_with_header(&mut self, header: String) -> Outcome<()> {
        let refused = |_| {
            Code::AuthenticationRequired.with("Send a token from `holdfast user token` as the access token.")
        };
        self.principal = self.server.log_in(&self.client, &header).await.map_err(refused)?;
        self.objects = self.server.objects(&self.client, &self.principal)?;
        Ok(())
    }

    /// Refuses an anonymous change by a web page without a CORS rule.
    /// Otherwise, a page could use a policy that allows its browser's IP address.
    pub(crate) fn check_login(&self) -> Outcome<()> {
        if self.needs_login && self.principal == Principal::Anonymous {
            return Err(Code::AccessForbidden.with("A web page needs a signature or a CORS rule."));
        }
        Ok(())
    }

    pub(crate) fn now_s(&self) -> i64 {
        now_s(&self.server)
    }

    /// Returns the name under which the client gets memory and threads.
    pub(crate) fn user(&self) -> Option<&str> {
        self.server.store.authorizer.share_name(&self.principal)
    }

    /// Checks an action on the request's object or bucket.
    /// Reads of settings need this, because the store does not check them.
    pub(crate) async fn allow(&mut self, action: ObjectAction) -> Outcome<()> {
        self.objects.check(action, &self.request.name).await?;
        self.admit();
        Ok(())
    }

    /// Refuses an unauthorized client before a change.
    /// The store checks again: see [`ObjectClient::check_early`].
    pub(crate) async fn allow_early(&mut self, action: ObjectAction) -> Outcome<()> {
        self.objects.check_early(action, &self.request.name).await?;
        self.admit();
        Ok(())
    }

    /// Cancels the login timeout of an anonymous client, after the store has allowed its request.
    pub(crate) fn admit(&self) {
        if self.principal == Principal::Anonymous && self.server.authenticator.is_required() {
            self.client.admit_anonymous();
        }
    }

    /// Returns the URL of the request's object, with the host that the client has used.
    pub(crate) fn object_url(&self) -> String {
        let Request { host, name, is_virtual_host, .. } = &self.request;
        let path = if *is_virtual_host { name.key.clone() } else { name.to_string() };
        format!(
            "http{}://{host}/{}",
            if self.client.is_encrypted { "s" } else { "" },
            crate::text::escape_path(&path)
        )
    }

    /// Adds the header that says that an object is encrypted, if all nodes encrypt their files.
    pub(crate) fn confirm_encryption(&self, response: Response) -> Response {
        response.header_if("x-amz-server-side-encryption", self.server.encrypts_objects().then_some("AES256"))
    }

    /// Adds the headers that describe a version that the request has written.
    pub(crate) fn confirm_write(&self, response: Response, version: &ObjectVersion) -> Response {
        let response = self.confirm_encryption(response.new_version(version));
        if self.request.is_for_google { google::add_version(response, version) } else { response }
    }

    /// Reserves memory, and waits up to two seconds for it.
    pub(crate) async fn reserve(&mut self, bytes: usize) -> Outcome<MemoryReservation> {
        let pool = self.server.memory.of(self.user());
        let reserved = protocol_common::wait_for_memory(&pool, bytes, MEMORY_LIMIT).await;
        reserved.ok_or_else(|| Code::SlowDown.with("Please reduce your request rate."))
    }

    /// Reserves memory until the end of the call.
    pub(crate) async fn keep_memory(&mut self, bytes: usize) -> Outcome<()> {
        let reservation = self.reserve(bytes).await?;
        self.reservations.push(reservation);
        Ok(())
    }

    /// Runs `job`, which works on `bytes` bytes. Unless they are few, it runs on a thread of lower priority.
    pub(crate) async fn compute<T: Send + 'static>(
        &mut self,
        bytes: usize,
        job: impl FnOnce() -> Outcome<T> + Send + 'static,
    ) -> Outcome<T> {
        if bytes <= SMALL_BYTES {
            return job();
        }
        let (server, user) = (self.server.clone(), self.user().map(str::to_owned));
        server
            .threads
            .run(user.as_deref(), job)
            .await
            .unwrap_or_else(|| Err(Code::InternalError.with("The request was interrupted.")))
    }

    /// Returns the decoder for the request's body.
    pub(crate) fn payload(&mut self) -> Outcome<Payload> {
        let mut payload = Payload::of_request(&self.request, self.signer.take())?;
        payload.announced = payload.announced.or(self.body.has_ended().then_some(0));
        Ok(payload)
    }

    /// Decodes and hashes bytes of a body, and returns the data in them.
    pub(crate) async fn feed(
        &mut self,
        mut payload: Payload,
        batch: Vec<Bytes>,
    ) -> Outcome<(Payload, Vec<Bytes>)> {
        let bytes = batch.iter().map(Bytes::len).sum();
        self.compute(bytes, move || payload.feed(batch).map(|data| (payload, data))).await
    }

    /// Begins to write `size` bytes for the request's object, as soon as there is memory for them.
    pub(crate) async fn writer(&mut self, size: u64) -> Outcome<(Box<dyn ContentWriter>, UploadBatch)> {
        let batch = UploadBatch::new(self.reserve(transfer_memory(size)).await?, &self.server.uploads);
        Ok((self.objects.write(&self.request.name, size).await?, batch))
    }

    /// Passes the rest of the body to `writer`, and checks it. `first` has the bytes that were received already.
    pub(crate) async fn receive(
        &mut self,
        mut payload: Payload,
        first: Vec<Bytes>,
        writer: &mut dyn ContentWriter,
        batch: &mut UploadBatch,
    ) -> Outcome<Received> {
        let mut next = Some(first);
        while let Some(pieces) = next {
            let data;
            (payload, data) = self.feed(payload, pieces).await?;
            for bytes in data {
                writer.write(&bytes).await?;
            }
            while batch.gather(self.body.next_bytes().map_err(Failure::from), writer.pause()).await? {}
            next = batch.take().await?;
        }
        payload.finish()
    }

    /// Receives and checks a body of at most `max_bytes`, with the checksum in its headers.
    pub(crate) async fn document(&mut self, max_bytes: usize) -> Outcome<Vec<u8>> {
        let mut payload = self.payload()?;
        payload.read_checksum(&self.request)?;
        self.document_of(payload, max_bytes).await
    }

    /// Receives a body of at most `max_bytes`. Also reserves the memory for its elements.
    pub(crate) async fn document_of(&mut self, mut payload: Payload, max_bytes: usize) -> Outcome<Vec<u8>> {
        let too_long = || Code::MaxMessageLengthExceeded.with("Your request was too big.");
        let size = payload.announced.unwrap_or(max_bytes as u64);
        if size > max_bytes as u64 {
            return Err(too_long());
        }
        self.keep_memory((size as usize * DOCUMENT_MEMORY.0).min(DOCUMENT_MEMORY.1)).await?;
        let mut document = Vec::new();
        loop {
            let (batch, data);
            batch = self.body.next_batch().await?;
            if batch.is_empty() {
                return payload.finish().map(|_| document);
            }
            (payload, data) = self.feed(payload, batch).await?;
            data.iter().for_each(|bytes| document.extend_from_slice(bytes));
            if document.len() > max_bytes {
                return Err(too_long());
            }
        }
    }

    pub(crate) async fn parse(&mut self, document: Vec<u8>) -> Outcome<Element> {
        self.compute(document.len(), move || Element::parse(&document)).await
    }

    /// Receives a body of XML, and returns its root.
    pub(crate) async fn xml(&mut self, max_bytes: usize) -> Outcome<Element> {
        let document = self.document(max_bytes).await?;
        if document.is_empty() {
            return Err(Code::MissingRequestBodyError.with("Request Body is empty"));
        }
        self.parse(document).await
    }

    /// Ends the call, and returns whether its body has ended. See [`UploadBody::discard`].
    pub(crate) async fn discard_body(&mut self) -> bool {
        self.reservations.clear();
        self.body.discard().await
    }
}
