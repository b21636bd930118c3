//! Describes a plan as the lines of `EXPLAIN`.

use super::{Action, Node, Plan, Scan};

/// Returns one line for each step, indented below the step that consumes its rows.
pub(crate) fn explain(plan: &Plan) -> Vec<String> {
    let mut lines = Vec::new();
    let (target, root) = match &plan.action {
        Action::Select(rows) => (None, &rows.node),
        Action::Insert(insert) => (Some(&insert.target), &insert.source.node),
        Action::Change(change) => (Some(&change.target), &change.source),
    };
    lines.extend(target.map(|target| format!("{} on {}", plan.command(), target.table.name)));
    add_lines(root, lines.len(), &mut lines);
    for (number, subplan) in plan.layout.subplans.iter().enumerate() {
        lines.push(format!(
            "Subplan {number}, run {}",
            if subplan.is_correlated { "for each row" } else { "once" }
        ));
        add_lines(&subplan.rows.node, 1, &mut lines);
    }
    lines
}

fn add_lines(node: &Node, depth: usize, lines: &mut Vec<String>) {
    let (text, inputs): (String, Vec<&Node>) = match node {
        Node::Compute { input, .. } => return add_lines(input, depth, lines),
        Node::OneRow => ("Result".into(), vec![]),
        Node::Values { .. } | Node::Input { .. } => ("Values".into(), vec![]),
        Node::Scan(scan) => (describe_scan(scan), vec![]),
        Node::System { relation, .. } => (format!("Seq Scan on {}", relation.name), vec![]),
        Node::Common { subplan, .. } => (format!("Rows of Subplan {subplan}"), vec![]),
        Node::Working { .. } => ("Rows of the Last Round".into(), vec![]),
        Node::Filter { input, .. } => ("Filter".into(), vec![input]),
        Node::Expand(expand) => ("Function Scan".into(), vec![&expand.input]),
        Node::Loop { left, right, .. } => ("Nested Loop".into(), vec![left, right]),
        Node::Match(join) => ("Join in Memory".into(), vec![&join.left, &join.right]),
        Node::Group(group) => ("Aggregate".into(), vec![&group.input]),
        Node::Window(window) => ("WindowAgg".into(), vec![&window.input]),
        Node::Sort(sort) => ("Sort".into(), vec![&sort.input]),
        Node::Distinct { input, .. } => ("Unique".into(), vec![input]),
        Node::Lock { input, .. } => ("Lock Rows".into(), vec![input]),
        Node::Limit { input, .. } => ("Limit".into(), vec![input]),
        Node::Combine(both) => (format!("{:?}", both.operator), vec![&both.left.node, &both.right.node]),
        Node::Recursive(both) => ("Recursive Union".into(), vec![&both.initial.node, &both.step.node]),
    };
    lines.push(format!("{}{text}", "  ".repeat(depth)));
    for input in inputs {
        add_lines(input, depth + 1, lines);
    }
}

fn describe_scan(scan: &Scan) -> String {
    let table = &scan.target.table;
    match scan.path.index {
        Some(index) => format!("Index Scan using {} on {}", table.indexes[index].name, table.name),
        None => format!("Seq Scan on {}", table.name),
    }
}
