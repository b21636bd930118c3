//! Replays the golden transcripts of a protocol: readable requests, each with its answer. `README.md` has their syntax.
//!
//! The protocol runs as it ships, on a real node whose sockets, disk and clock are simulated. So a test needs no process and
//! no port. A [`TranscriptClient`] turns each request into bytes, and the answer into a [`Term`]. The same client can ask the
//! original, whose answers then stand beside those of Holdfast.

mod http;
mod script;
mod simulated_node;
mod term;
mod variables;

use std::{env, fs, io, net::SocketAddr, path::Path, time::Duration};

use protocol_common::ProtocolSpec;
use runtime::{
    simulation::{self, Network},
    testing::check_golden,
    time::{sleep, timeout},
};

pub use self::{http::HttpTranscriptClient, term::Term};
use self::{
    script::{Answer, Script, Step},
    simulated_node::{HOST, SimulatedNode},
    variables::Variables,
};

/// Time after which a request counts as unanswered.
const ANSWER_LIMIT: Duration = Duration::from_secs(200);
/// Pause after each request, because a server may finish some work after it has answered.
const PAUSE: Duration = Duration::from_millis(300);

/// Speaks a protocol. It shares no definition of a message with the server, so that it notices a wrong one.
pub trait TranscriptClient: Default + Send + 'static {
    /// Sends a request, and returns the fields of its answer. An error means that the server has closed the connection.
    fn exchange(
        &mut self,
        server: SocketAddr,
        request: &str,
    ) -> impl Future<Output = io::Result<Term>> + Send;
}

/// The transcripts of one protocol.
#[derive(Clone, Copy)]
pub struct Transcripts {
    /// The folder with the files `*.story` and `*.peer`.
    pub folder: &'static str,
    /// The protocol that gets the requests, followed by those that it needs.
    pub protocols: &'static [&'static ProtocolSpec],
    /// The fields whose values differ from run to run, separated by spaces. Answers show only the forms of these values.
    pub varying: &'static str,
    /// The fields that answers leave out, separated by spaces.
    pub hidden: &'static str,
}

impl Transcripts {
    /// Replays each transcript on a new node, and panics at the first answer that differs.
    pub fn check<Client: TranscriptClient>(self) {
        let entries = fs::read_dir(self.folder).expect("the folder exists").flatten();
        let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
        paths.retain(|path| path.extension().is_some_and(|kind| kind == "story" || kind == "peer"));
        paths.sort();
        assert!(!paths.is_empty(), "{} has no transcripts", self.folder);
        paths.iter().for_each(|path| self.check_file::<Client>(path));
    }

    fn check_file<Client: TranscriptClient>(self, path: &Path) {
        println!("{}", path.display());
        let script = Script::parse(&fs::read_to_string(path).expect("the transcript is text"));
        let own = self.ask_holdfast::<Client>(script.clone());
        let original = match env::var(format!("GOLDEN_PEER_{}", self.protocols[0].name.to_uppercase())) {
            _ if path.extension().is_some_and(|kind| kind == "story") => own.clone(),
            Ok(address) => {
                let replay = self.replay::<Client>(&script, address.parse().expect("IP:PORT"), None);
                runtime::task::runtime(1).expect("a thread can start").block_on(replay)
            }
            Err(_) => script.original_answers(),
        };
        check_golden(path, &script.with_answers(&original, &own));
    }

    fn ask_holdfast<Client: TranscriptClient>(self, script: Script) -> Vec<Answer> {
        simulation::run(async move {
            let process = Network::new(1).boot(HOST, Default::default());
            let answers = process.spawn(async move {
                let node = SimulatedNode::start(self.protocols, script.has_users()).await;
                let node = node.expect("the node starts");
                self.replay::<Client>(&script, (HOST, self.protocols[0].port).into(), Some(&node)).await
            });
            let answers = answers.await;
            assert_eq!(process.panicked(), None);
            process.kill();
            answers.expect("the replay has not panicked")
        })
    }

    /// Returns the answer to each request. `node` is `None` for the original.
    async fn replay<Client: TranscriptClient>(
        self,
        script: &Script,
        server: SocketAddr,
        node: Option<&SimulatedNode>,
    ) -> Vec<Answer> {
        let mut client = Client::default();
        let mut variables = Variables::new(self.varying, self.hidden);
        let mut answers = Vec::new();
        for step in script.steps() {
            match step {
                Step::Comment => {}
                Step::Command(command) => match Vec::from_iter(command.split(' '))[..] {
                    ["reconnect"] => client = Client::default(),
                    ["wait", seconds, "s"] => {
                        sleep(Duration::from_secs(seconds.parse().expect("a number"))).await
                    }
                    ref words => {
                        node.expect("only a story can change the node").execute(words).await.expect(command)
                    }
                },
                Step::Request { text, kept, .. } => {
                    let answer = timeout(ANSWER_LIMIT, client.exchange(server, &variables.fill(text))).await;
                    let answer =
                        answer.unwrap_or_else(|| panic!("no answer to {text}")).unwrap_or_else(|_| {
                            client = Client::default();
                            Term::parse("connection=closed")
                        });
                    variables.keep(&Term::parse(kept), &answer);
                    answers.push(variables.mask("", answer).lines());
                    sleep(PAUSE).await;
                }
            }
        }
        answers
    }
}
