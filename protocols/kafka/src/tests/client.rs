//! Sends the requests of transcripts, which consist of a name from `messages.txt` and fields.

use std::{io, net::SocketAddr};

use bytes::{Buf, Bytes};
use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use transcripts::{Term, TranscriptClient};

use super::codec::{Codec, LAYOUTS};

#[derive(Default)]
pub(super) struct Client {
    stream: Option<Stream>,
    correlation_id: i32,
}

impl TranscriptClient for Client {
    async fn exchange(&mut self, server: SocketAddr, request: &str) -> io::Result<Term> {
        let (name, fields) = request.split_once(' ').unwrap_or((request, ""));
        let layout = |part| LAYOUTS.get(name).and_then(|api| api.get(part)).expect(name);
        let codec = Codec { is_flexible: layout("flexible").parsed() };
        self.correlation_id += 1;
        let mut frame = ["key", "version"].map(|part| layout(part).parsed::<i16>().to_be_bytes()).concat();
        frame.extend(self.correlation_id.to_be_bytes());
        frame.extend(b"\0\x04test");
        frame.extend(codec.is_flexible.then_some(0));
        codec.encode(layout("request"), Some(&Term::parse(fields)), &mut frame);

        let stream = match &mut self.stream {
            Some(stream) => stream,
            none => none.insert(runtime::net::connect(server).await?),
        };
        stream.write_all(&[&(frame.len() as u32).to_be_bytes()[..], &frame].concat()).await?;
        let mut frame = vec![0; stream.read_u32().await? as usize];
        stream.read_exact(&mut frame).await?;

        let mut rest = Bytes::from(frame);
        assert_eq!(rest.get_i32(), self.correlation_id);
        codec.skip_tagged_fields(&mut rest);
        let answer = codec.decode(layout("response"), &mut rest);
        assert!(rest.is_empty(), "the answer to {request} is too long");
        Ok(answer)
    }
}
