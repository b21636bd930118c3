//! Answers the client of a batch that is written in several parts, because different nodes store its partitions.

use std::{iter, sync::Arc};

use api::{Completion, CompletionQueue};
use core_types::{Error, ErrorKind};
use runtime::sync::Mutex;

/// A batch whose parts are not all answered yet.
struct WriteParts(Mutex<State>);

struct State {
    /// Number of parts that are not answered yet.
    unanswered: usize,
    /// Number of replicas that must confirm each part.
    required: Vec<u32>,
    /// `true` if a part was written.
    is_written: bool,
    /// The most important error so far, and the number of replicas that its part needs.
    error: Option<(Error, u32)>,
    completion: Option<Completion<()>>,
}

/// Returns a completion for each part of a write. `completion` gets its answer when all of them have theirs. `required`
/// contains the number of replicas that must confirm each part.
pub(crate) fn split_client_completion(
    completion: Completion<()>,
    required: impl ExactSizeIterator<Item = u32>,
) -> Vec<Completion<()>> {
    let parts = required.len();
    if parts == 0 {
        completion.complete(Ok(()));
        return Vec::new();
    }
    if parts == 1 {
        return vec![completion];
    }
    let required = required.collect();
    let state =
        State { unanswered: parts, required, is_written: false, error: None, completion: Some(completion) };
    let all = Arc::new(WriteParts(Mutex::new(state)));
    (0..parts as u64).map(|part| Completion::new(all.clone(), part)).collect()
}

/// Works like [`split_client_completion`], for writes of the store itself. The numbers of replicas in their errors are
/// not used.
pub fn split_completion(completion: Completion<()>, parts: usize) -> Vec<Completion<()>> {
    split_client_completion(completion, iter::repeat_n(1, parts))
}

impl CompletionQueue<()> for WriteParts {
    fn complete(&self, part: u64, answer: Result<(), Error>) {
        let mut state = self.0.lock();
        state.unanswered -= 1;
        match answer {
            Ok(()) => state.is_written = true,
            Err(error) if state.error.is_none() || is_uncertain(&error) => {
                let required = state.required[part as usize];
                state.error = Some((error, required));
            }
            Err(_) => {}
        }
        if state.unanswered > 0 {
            return;
        }
        let (completion, error, is_written) = (state.completion.take(), state.error.take(), state.is_written);
        drop(state);
        let answer = match error {
            None => Ok(()),
            // None of the replicas has accepted this part.
            Some((error, required)) if is_written && !is_uncertain(&error) => {
                let message = format!("only a part of the batch was written: {error}").into();
                Err(Error { kind: ErrorKind::Uncertain { received: 0, required }, message, ..error })
            }
            Some((error, _)) => Err(error),
        };
        if let Some(completion) = completion {
            completion.complete(answer);
        }
    }
}

fn is_uncertain(error: &Error) -> bool {
    matches!(error.kind, ErrorKind::Uncertain { .. })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the outcome of a write whose parts get these answers. Each part needs one replica more than the part
    /// before it, and the first one needs two.
    fn outcome(answers: &[Result<(), Error>]) -> Result<(), ErrorKind> {
        let (completion, answer) = api::completion();
        let parts = split_client_completion(completion, 2..2 + answers.len() as u32);
        parts.into_iter().zip(answers).for_each(|(part, answer)| part.complete(answer.clone()));
        answer.block().map_err(|error| error.kind)
    }

    #[test]
    fn a_batch_is_rejected_only_if_no_part_was_written() {
        let busy = || Err(Error::busy("full"));
        let uncertain = ErrorKind::Uncertain { received: 1, required: 2 };
        let lost = || Err(Error::new(uncertain, "lost"));
        assert_eq!(outcome(&[Ok(()), Ok(()), Ok(())]), Ok(()));
        assert_eq!(outcome(&[busy()]), Err(ErrorKind::Busy));
        assert_eq!(outcome(&[busy(), Err(Error::not_found("dropped"))]), Err(ErrorKind::Busy));
        assert_eq!(outcome(&[busy(), lost(), busy()]), Err(uncertain));
        let partly = |required| Err(ErrorKind::Uncertain { received: 0, required });
        assert_eq!(outcome(&[busy(), Ok(())]), partly(2));
        assert_eq!(outcome(&[Ok(()), Ok(()), busy()]), partly(4));
    }
}
