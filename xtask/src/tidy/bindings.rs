//! Finds statements of the form `let (a, b) = (x, y);`, whose reader must count to match the names with their values.

use super::sources::Sources;

/// The folders that have no such statements. This list may only grow.
const CHECKED: [&str; 5] = ["kv/", "storage/", "cluster/node/", "cluster/multi-raft/", "cluster/logs/"];

pub(super) fn joined_bindings(sources: &Sources) -> Vec<String> {
    let is_checked = |path: &str| {
        CHECKED.iter().any(|folder| path.starts_with(folder))
            && !["/testing", "/fuzzing"].iter().any(|module| path.contains(module))
    };
    let mut broken = Vec::new();
    for file in sources.rust().filter(|file| is_checked(&file.path)) {
        let lines: Vec<_> = file.shipped().map(|(number, code)| (number, code.trim())).collect();
        for (at, (number, _)) in lines.iter().enumerate().filter(|(_, (_, code))| code.starts_with("let (")) {
            if joins_bindings(&String::from_iter(lines[at..].iter().map(|(_, code)| *code))) {
                broken.push(format!("{}:{number}: write one `let` for each value", file.path));
            }
        }
    }
    broken
}

/// Returns whether the value of the first statement in `code` is written as a tuple, and has no `else`.
fn joins_bindings(code: &str) -> bool {
    let value = code.split_once('=').map_or("", |(_, value)| value.trim_start());
    let mut depth = 0;
    let end = value.find(|letter| {
        depth += i32::from(letter == '(') - i32::from(letter == ')');
        depth == 0
    });
    end.is_some_and(|end| value[end..].starts_with(");"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_tuple_that_is_taken_apart_at_once_is_reported() {
        assert!(joins_bindings("let (a, b) =(f(x), y);g();"));
        for code in
            ["let (a, b) = f(x);", "let (a, b) = (x + y).f();", "let (Some(a), b) = (x, y) else { f(); };"]
        {
            assert!(!joins_bindings(code), "{code}");
        }
    }
}
