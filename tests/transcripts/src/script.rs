//! Reads a transcript, and writes it again with new answers.

/// The lines of an answer, without their marks.
pub(crate) type Answer = Vec<String>;

#[derive(Clone)]
pub(crate) enum Step {
    Comment,
    Command(String),
    /// `kept` assigns fields of the answer to variables.
    Request {
        text: String,
        kept: String,
        original: Answer,
    },
}

/// The steps of a transcript, each with the lines that its author has written.
#[derive(Clone)]
pub(crate) struct Script(Vec<(Step, String)>);

impl Script {
    pub(crate) fn parse(transcript: &str) -> Script {
        let mut steps = Vec::new();
        for line in transcript.lines() {
            let (mark, rest) = line.split_at(line.len().min(2));
            let source = format!("{line}\n");
            match (mark, steps.last_mut()) {
                ("" | "#" | "# ", _) => steps.push((Step::Comment, source)),
                ("! ", _) => steps.push((Step::Command(rest.into()), source)),
                ("> ", _) => {
                    let request =
                        Step::Request { text: rest.into(), kept: String::new(), original: Vec::new() };
                    steps.push((request, source));
                }
                ("  ", Some((Step::Request { text, .. }, written)))
                | ("= ", Some((Step::Request { kept: text, .. }, written))) => {
                    text.extend(["\n", rest]);
                    written.push_str(&source);
                }
                ("< " | "- ", Some((Step::Request { original, .. }, _))) => original.push(rest.into()),
                ("+ ", _) => {}
                _ => panic!("this line has no meaning here: {line}"),
            }
        }
        Script(steps)
    }

    pub(crate) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.0.iter().map(|(step, _)| step)
    }

    pub(crate) fn has_users(&self) -> bool {
        self.steps().any(|step| matches!(step, Step::Command(command) if command.starts_with("user ")))
    }

    pub(crate) fn original_answers(&self) -> Vec<Answer> {
        Vec::from_iter(self.steps().filter_map(|step| match step {
            Step::Request { original, .. } => Some(original.clone()),
            _ => None,
        }))
    }

    /// Returns the transcript with these answers of the original and of Holdfast.
    pub(crate) fn with_answers(&self, original: &[Answer], own: &[Answer]) -> String {
        let mut answers = original.iter().zip(own).map(|(original, own)| merge(original, own));
        let mut transcript = String::new();
        for (step, source) in &self.0 {
            transcript += source;
            if let Step::Request { .. } = step {
                transcript.extend(answers.next());
            }
        }
        transcript
    }
}

/// Marks the lines that both answers have with `<`, those of only the original with `-`, and the others with `+`.
fn merge(original: &[String], own: &[String]) -> String {
    let marked =
        |mark, lines: &[String]| String::from_iter(lines.iter().map(|line| format!("{mark} {line}\n")));
    let common = original
        .iter()
        .enumerate()
        .filter_map(|(at, line)| Some((at, own.iter().position(|it| it == line)?)));
    match common.min_by_key(|(left, right)| left + right) {
        Some((left, right)) => {
            merge(&original[..left], &own[..right])
                + &marked('<', &own[right..=right])
                + &merge(&original[left + 1..], &own[right + 1..])
        }
        None => marked('-', original) + &marked('+', own),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_answer_of_holdfast_leaves_that_of_the_original() {
        let script = Script::parse("# Why.\n> get\n  more\n= id=x\n< a\n- b\n+ c\n< d\n");
        let written =
            script.with_answers(&script.original_answers(), &[["e", "b", "d"].map(String::from).into()]);
        assert_eq!(written, "# Why.\n> get\n  more\n= id=x\n- a\n+ e\n< b\n< d\n");
    }
}
