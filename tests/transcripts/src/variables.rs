//! Gives names to the ids that a server chooses, and hides the other values that differ from run to run.

use crate::Term;

/// Minimum length at which the value of a variable is recognized in any field. A shorter value could be there by chance.
const UNIQUE_BYTES: usize = 10;

struct Variable {
    /// Begins with `$`.
    name: String,
    field: String,
    value: String,
}

pub(crate) struct Variables {
    /// Newest first.
    known: Vec<Variable>,
    varying: &'static str,
    hidden: &'static str,
}

impl Variables {
    pub(crate) fn new(varying: &'static str, hidden: &'static str) -> Variables {
        Variables { known: Vec::new(), varying, hidden }
    }

    /// Replaces the variables in a request by their values, and each `$(COUNT TEXT)` by repetitions of the text.
    pub(crate) fn fill(&self, request: &str) -> String {
        let text =
            self.known.iter().fold(request.to_owned(), |text, known| text.replace(&known.name, &known.value));
        let Some((before, rest)) = text.split_once("$(") else { return text };
        let (repetition, after) = rest.split_once(')').expect("$(COUNT TEXT)");
        let (count, repeated) = repetition.split_once(' ').expect("$(COUNT TEXT)");
        [before, &repeated.repeat(count.parse().expect("a count")), &self.fill(after)].concat()
    }

    /// Sets a variable for each `$NAME=FIELD` in `kept`. A missing field shows as a wrong answer.
    pub(crate) fn keep(&mut self, kept: &Term, answer: &Term) {
        for (name, field) in kept.fields() {
            let shown = answer.find(field.text()).map_or("0".to_owned(), Term::to_string);
            let inner = shown.strip_prefix('{').and_then(|fields| fields.strip_suffix('}'));
            let value = inner.unwrap_or(shown.trim_matches('"')).to_owned();
            self.known.retain(|known| known.name != *name);
            self.known.insert(0, Variable { name: name.clone(), field: field.text().to_owned(), value });
        }
    }

    /// Returns the value of `field` in a form that is the same in each run.
    pub(crate) fn mask(&self, field: &str, term: Term) -> Term {
        match term {
            Term::Word(text) => Term::Word(self.mask_word(field, text)),
            Term::List(items) => Term::List(items.into_iter().map(|item| self.mask(field, item)).collect()),
            Term::Fields(fields) => {
                let shown = fields.into_iter().filter(|(name, _)| !is_listed(self.hidden, name));
                Term::Fields(shown.map(|(name, term)| (name.clone(), self.mask(&name, term))).collect())
            }
        }
    }

    fn mask_word(&self, field: &str, text: String) -> String {
        let found = self
            .known
            .iter()
            .filter(|it| it.value.len() >= UNIQUE_BYTES || (it.field == field && it.value == text));
        let named = found.fold(text.clone(), |text, known| text.replace(&known.value, &known.name));
        if named != text || !is_listed(self.varying, field) || ["", "-1", "null"].contains(&&*text) {
            return mask_sentence(&named);
        }
        let form = match text {
            _ if text.parse::<i128>().is_ok() => "<number>",
            _ if text.parse::<jiff::Timestamp>().is_ok() => "<time>",
            _ if jiff::fmt::rfc2822::parse(&text).is_ok() => "<http-date>",
            _ => "<text>",
        };
        form.to_owned()
    }
}

/// Removes the stack trace from the message of an error, and the long numbers, which are times.
fn mask_sentence(text: &str) -> String {
    let is_time = |word: &str| {
        word != text
            && word.matches(char::is_numeric).count() >= 13
            && word.trim_matches(['[', ']', ',', ':']).parse::<i64>().is_ok()
    };
    let words = text.split("\n\tat ").next().unwrap_or(text).split(' ');
    Vec::from_iter(words.map(|word| if is_time(word) { "<number>" } else { word })).join(" ")
}

fn is_listed(names: &str, name: &str) -> bool {
    names.split_whitespace().any(|listed| listed == name)
}
