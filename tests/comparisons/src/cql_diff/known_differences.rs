//! The differences from Apache Cassandra that comparisons accept, each defined as narrowly as possible.
//!
//! Some answers depend on the time, on random numbers or on the server. The other differences are listed in
//! `docs/cql/compatibility.md`. If a difference can only be recognized by its statement, [`STATEMENTS`] contains that
//! statement.

use super::response::{Answer, Outcome, Response, error_code};

/// A statement to which the servers have given different answers.
struct Difference<'a> {
    /// The statement in lower case.
    statement: String,
    ours: &'a Answer,
    theirs: &'a Answer,
}

/// The reason for a difference, and the function that recognizes the difference.
type Rule = (&'static str, fn(&Difference<'_>) -> bool);

const RULES: [Rule; 15] = [
    ("a feature that Holdfast does not support yet", |difference| {
        difference.ours.error().is_some_and(|(_, message)| message.ends_with("is not supported yet"))
    }),
    ("values that depend on the time or on random numbers", |difference| {
        difference.contains(&["now()", "uuid()", "current", "writetime(", "ttl("])
            && difference.disappears_without(values)
    }),
    ("rows of system tables", |difference| {
        difference.contains(&["from system.", "from system_"]) && difference.disappears_without(rows)
    }),
    ("system tables that Holdfast does not have", |difference| {
        difference.statement.starts_with("desc") && difference.disappears_without(rows)
    }),
    ("the order of names in a message", |difference| difference.disappears_without(order_of_words)),
    ("a table that only Cassandra has created, in an earlier statement", |difference| {
        difference.theirs.has_failed_with(error_code::ALREADY_EXISTS)
    }),
    ("an index that Cassandra has not built yet", |difference| {
        difference.ours.error().is_none() && difference.theirs.has_failed_with(error_code::READ_FAILURE)
    }),
    ("a full page with no rows after it", |difference| difference.disappears_without(empty_last_page)),
    ("a statement on which Cassandra fails with an internal error", |difference| {
        difference.ours.error().is_some() && difference.theirs.has_failed_with(error_code::SERVER)
    }),
    ("writes to system tables", |difference| {
        difference.theirs.error().is_none()
            && difference.ours.has_failed_with(error_code::UNAUTHORIZED)
            && difference.contains(&[" system.", " system_"])
    }),
    ("null as the bound of a clustering range", |difference| {
        difference.only_ours_fails() && difference.contains(&["> null", ">= null", "< null", "<= null"])
    }),
    ("a comment at the end of a statement", |difference| {
        difference.ours.error().is_none()
            && difference.theirs.has_failed_with(error_code::SYNTAX)
            && difference.contains(&["--", "//"])
    }),
    ("a conditional write at TWO or THREE on a single node", |difference| {
        difference.theirs.error().is_none()
            && difference.ours.has_failed_with(error_code::UNAVAILABLE)
            && difference.contains(&[" if "])
    }),
    ("the warning that SASI indexes, or indexes on vectors, are experimental", |difference| {
        difference.contains(&["sasiindex", "'sai'"]) && difference.disappears_without(warnings)
    }),
    ("a statement with vectors or options of an index that both refuse, with other errors", |difference| {
        difference.contains(&[" ann of ", "'sai' with options", "(k, c, v) values (9, 9, ["])
            && difference.ours.has_failed_with(error_code::INVALID)
            && difference.theirs.error().is_some()
    }),
];

/// Statements with a known difference, in lower case, each with its reason.
const STATEMENTS: [(&str, &str); 8] = [
    (
        "select k from items order by v ann of [1e-30, 0] limit 1",
        "a vector whose length rounds to zero, for which Cassandra returns any rows",
    ),
    ("insert into t (k, a, b) values (?, ?, ?)", "the text for a wrong number of values"),
    ("select mask_replace(v, 'x') from t", NAMED_DIFFERENTLY),
    ("select v from mixed where k = 1 and (c1, c2) in ?", NAMED_DIFFERENTLY),
    ("select v from mixed where k = 1 and c1 not in (1)", NAMED_DIFFERENTLY),
    ("select v from mixed where k = 1 and c1 between 0 and 1", NAMED_DIFFERENTLY),
    ("select [k, u] from t", "a list of different types, for which Cassandra returns invalid data"),
    (
        "alter keyspace test with replication = {'class': 'simplestrategy', 'replication_factor': 2}",
        "Cassandra's warning that a repair is needed, which Holdfast does not need",
    ),
];

const NAMED_DIFFERENTLY: &str = "the same error, which names the place in another way";

/// Returns the reason if the difference between Holdfast's answer (`ours`) and Cassandra's is known.
pub(super) fn known_reason(statement: &str, ours: &Answer, theirs: &Answer) -> Option<&'static str> {
    let theirs = without_use_warning(theirs);
    if *ours == theirs {
        return Some("Cassandra's warning about `USE` with prepared statements");
    }
    let difference = Difference { statement: statement.to_lowercase(), ours, theirs: &theirs };
    let rule = RULES.iter().find(|(_, applies)| applies(&difference)).map(|(reason, _)| *reason);
    rule.or_else(|| {
        let known = STATEMENTS.iter().find(|(known, _)| *known == difference.statement);
        known.map(|(_, reason)| *reason)
    })
}

/// Removes a warning that Cassandra sends once for each connection. It contains the id of the statement.
fn without_use_warning(answer: &Answer) -> Answer {
    let mut answer = answer.clone();
    if let Some(prepared) = &mut answer.prepared {
        prepared.warnings.retain(|warning| !warning.starts_with("`USE <keyspace>` with prepared statements"));
    }
    answer
}

impl Difference<'_> {
    fn contains(&self, words: &[&str]) -> bool {
        words.iter().any(|word| self.statement.contains(*word))
    }

    fn only_ours_fails(&self) -> bool {
        self.ours.error().is_some() && self.theirs.error().is_none()
    }

    /// Returns true if the answers are equal after `remove` has removed something from both.
    fn disappears_without(&self, remove: fn(&mut Answer)) -> bool {
        let (mut ours, mut theirs) = (self.ours.clone(), self.theirs.clone());
        remove(&mut ours);
        remove(&mut theirs);
        ours == theirs
    }
}

impl Answer {
    fn has_failed_with(&self, code: i32) -> bool {
        self.error().is_some_and(|(found, _)| found == code)
    }
}

/// Removes all values, but keeps the number of rows and the positions of nulls.
fn values(answer: &mut Answer) {
    for page in &mut answer.pages {
        if let Outcome::Rows { rows, .. } = &mut page.outcome {
            rows.iter_mut().flatten().flatten().for_each(Vec::clear);
        }
    }
}

/// Removes all rows, but keeps the columns.
fn rows(answer: &mut Answer) {
    let Some(first) = answer.pages.first_mut() else { return };
    if let Outcome::Rows { rows, paging_state, .. } = &mut first.outcome {
        rows.clear();
        *paging_state = None;
        answer.pages.truncate(1);
    }
}

/// Sorts the words in error messages and warnings.
fn order_of_words(answer: &mut Answer) {
    let sort = |text: &mut String| {
        let mut words: Vec<&str> = text.split([' ', ',', '[', ']', '(', ')', '.']).collect();
        words.sort_unstable();
        *text = words.join(" ");
    };
    for page in &mut answer.pages {
        page.warnings.iter_mut().for_each(sort);
        if let Outcome::Error { message, .. } = &mut page.outcome {
            sort(message);
        }
    }
}

fn warnings(answer: &mut Answer) {
    answer.pages.iter_mut().for_each(|page| page.warnings.clear());
}

/// Removes the last page if it is empty, and the paging state that leads to it.
fn empty_last_page(answer: &mut Answer) {
    let is_empty = |page: &Response| matches!(&page.outcome, Outcome::Rows { rows, .. } if rows.is_empty());
    if answer.pages.len() > 1 && answer.pages.last().is_some_and(is_empty) {
        answer.pages.pop();
        if let Some(Response { outcome: Outcome::Rows { paging_state, .. }, .. }) = answer.pages.last_mut() {
            *paging_state = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cql_diff::response::ServerToken;

    fn answer(outcomes: Vec<Outcome>) -> Answer {
        let page = |outcome| Response { warnings: Vec::new(), outcome };
        Answer { prepared: None, pages: outcomes.into_iter().map(page).collect() }
    }

    fn error(code: i32, message: &str) -> Answer {
        answer(vec![Outcome::Error { code, message: message.to_owned(), fields: Vec::new() }])
    }

    fn page(values: &[&str], has_more: bool) -> Outcome {
        let rows = values.iter().map(|value| vec![Some(value.as_bytes().to_vec())]).collect();
        Outcome::Rows { columns: Vec::new(), rows, paging_state: has_more.then(|| ServerToken(Vec::new())) }
    }

    #[test]
    fn only_values_may_depend_on_the_time() {
        let (ours, theirs) = (answer(vec![page(&["a"], false)]), answer(vec![page(&["b"], false)]));
        assert!(known_reason("SELECT NOW() FROM t", &ours, &theirs).is_some());
        assert_eq!(known_reason("SELECT v FROM t", &ours, &theirs), None);
        let longer = answer(vec![page(&["b", "c"], false)]);
        assert_eq!(known_reason("SELECT NOW() FROM t", &ours, &longer), None);
    }

    #[test]
    fn an_empty_page_may_follow_a_full_one() {
        let ours = answer(vec![page(&["a"], false)]);
        let theirs = answer(vec![page(&["a"], true), page(&[], false)]);
        assert!(known_reason("SELECT v FROM t", &ours, &theirs).is_some());
        let with_another_row = answer(vec![page(&["a"], true), page(&["b"], false)]);
        assert_eq!(known_reason("SELECT v FROM t", &ours, &with_another_row), None);
    }

    #[test]
    fn errors_are_known_only_for_missing_features_and_internal_errors() {
        let ours = error(error_code::INVALID, "GROUP BY is not supported yet");
        assert!(known_reason("SELECT 1", &ours, &answer(vec![Outcome::Void])).is_some());
        let ours = error(error_code::INVALID, "No");
        assert!(known_reason("SELECT 1", &ours, &error(error_code::SERVER, "java.lang...")).is_some());
        assert_eq!(known_reason("SELECT 1", &ours, &error(error_code::INVALID, "no")), None);
        assert_eq!(known_reason("SELECT 1", &ours, &answer(vec![Outcome::Void])), None);
    }
}
