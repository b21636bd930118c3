//! Lets statements that differ only in their literals share one tree and one plan. The literals become parameters.
//!
//! A parameter for a number has the type of that number, so the plan casts it like the literal. A parameter for a string
//! gets its type from its use, and the string is cast to that type before the run. After any failure, the session parses and
//! plans the statement's own text. So a template never causes an error, and errors keep their positions.

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use runtime::sync::ConnectionMutex;
use sql_syntax::{LiteralPlace, TextShape, ast::Statement};
use sql_types::{Datum, SqlResult, SqlType, TypeTree, cast};

use super::{
    CachedPlan, Services,
    prepared_sql::{Parsed, ParsedStatement},
};
use crate::{
    activity::shown_text,
    binder::number_literal,
    plan::{Action, KeyValue, NodeKind, Plan, Scan},
    system::SessionState,
};

/// Memory of a plan beyond which a template does not keep it. A short text can have a large plan, through views and defaults.
const MAX_EXPANDED_BYTES: usize = 64 << 10;

/// A statement with parameters in the places of its literals.
#[derive(Debug)]
pub(crate) struct Template {
    pub(crate) tree: Arc<Parsed>,
    /// The numbers that the tree still contains, such as that of `LIMIT`. Each has its position among all literals.
    kept: Vec<(usize, String)>,
    plan: ConnectionMutex<Option<Arc<TemplatePlan>>>,
    /// See [`Template::give_up`].
    is_given_up: AtomicBool,
}

#[derive(Debug)]
pub(crate) struct TemplatePlan {
    cached: CachedPlan,
    suits_all_values: bool,
}

/// A template with the literals of one text.
#[derive(Debug)]
pub(crate) struct FilledTemplate {
    pub(crate) template: Arc<Template>,
    pub(crate) text: Arc<str>,
    pub(crate) shown_text: Arc<str>,
    literals: Vec<LiteralPlace>,
    /// The tree of the text itself, once the template has turned out not to serve it.
    pub(crate) own_tree: OnceLock<Arc<Parsed>>,
}

impl Template {
    /// Takes the `statement` and the `kept` positions from [`TextShape::make_parameters`].
    pub(crate) fn new(statement: Statement, text: &str, shape: &TextShape, kept: Vec<usize>) -> Template {
        let with_digits = |position: usize| (position, shape.literals[position].value(text).into_owned());
        Template {
            tree: Parsed::new(statement, text.len(), shown_text("")),
            kept: kept.into_iter().map(with_digits).collect(),
            plan: ConnectionMutex::new(None),
            is_given_up: AtomicBool::new(false),
        }
    }

    /// Returns whether the template stands for a text whose shape has the template's key.
    pub(crate) fn fits(&self, text: &str, shape: &TextShape) -> bool {
        let is_same =
            |(position, digits): &(usize, String)| shape.literals[*position].value(text) == digits.as_str();
        !self.is_given_up.load(Relaxed) && self.kept.iter().all(is_same)
    }

    /// Lets no further text fit, because the template has no plan that it could keep. Each text would be planned twice.
    pub(crate) fn give_up(&self) {
        self.is_given_up.store(true, Relaxed);
    }

    /// Returns the statement of a text that [fits](Template::fits).
    pub(crate) fn fill(self: &Arc<Self>, text: &str, shape: TextShape) -> ParsedStatement {
        let shown = shown_text(text);
        let filled = FilledTemplate {
            template: self.clone(),
            text: if shown.len() == text.len() { shown.clone() } else { Arc::from(text) },
            shown_text: shown,
            literals: shape.literals,
            own_tree: OnceLock::new(),
        };
        ParsedStatement { tree: Some(self.tree.clone()), filled: Some(Arc::new(filled)) }
    }

    pub(crate) fn current_plan(
        &self,
        state: &SessionState,
        services: &Services,
    ) -> Option<Arc<TemplatePlan>> {
        self.plan.lock().as_ref().filter(|known| known.cached.is_current(state, services)).cloned()
    }

    /// Remembers a new plan. A plan that suits only some values stays too, so that the next statement need not find that out.
    pub(crate) fn keep_plan(&self, cached: CachedPlan) -> Arc<TemplatePlan> {
        let is_small = cached.plan.expanded_bytes <= MAX_EXPANDED_BYTES;
        let known = Arc::new(TemplatePlan { suits_all_values: suits_all_values(&cached.plan), cached });
        *self.plan.lock() = is_small.then(|| known.clone());
        if !is_small {
            self.give_up();
        }
        known
    }
}

impl TemplatePlan {
    /// Returns the plan, unless the values of the literals could lead to another one.
    pub(crate) fn for_all_values(&self) -> Option<Arc<Plan>> {
        self.suits_all_values.then(|| self.cached.plan.clone())
    }
}

impl FilledTemplate {
    /// Returns the types with which the template is bound. They are the same for all its texts.
    pub(crate) fn declared_types(&self) -> Vec<Option<TypeTree>> {
        let declared = |place: &LiteralPlace| (!place.is_string()).then(|| TypeTree::from(place.sql_type));
        self.literals.iter().map(declared).collect()
    }

    /// Returns whether a string becomes more than a text. Its value may then be far larger, as in `'[1e100000]'::jsonb`.
    pub(crate) fn parses_strings(&self, types: &[SqlType]) -> bool {
        self.literals
            .iter()
            .zip(types)
            .any(|(place, to)| place.is_string() && (to.is_array || !to.base.is_string()))
    }

    /// Returns the literals as the values of parameters with these `types`.
    pub(crate) fn values(&self, types: &[SqlType], state: &SessionState) -> SqlResult<Vec<Datum>> {
        debug_assert_eq!(types.len(), self.literals.len(), "each literal has a declared parameter");
        let mut values = Vec::with_capacity(types.len());
        for (place, to) in self.literals.iter().zip(types) {
            let written = place.value(&self.text);
            if place.is_string() {
                values.push(cast(Datum::from(&*written), SqlType::UNKNOWN, *to, state)?);
                continue;
            }
            let (value, sql_type) = number_literal(&written, state)?;
            assert_eq!(sql_type, *to, "a parameter keeps the type that its number has declared");
            values.push(value);
        }
        Ok(values)
    }
}

/// Returns whether a plan inserts values or looks up one row. Literals in place of its parameters would not improve it.
fn suits_all_values(plan: &Plan) -> bool {
    // The binder checks the rights for a user's function, and a run looks up the names in literals such as `regclass`.
    let layout = &plan.layout;
    if !layout.subplans.is_empty()
        || !layout.partitions.is_empty()
        || !layout.used_namespaces.is_empty()
        || plan.parameter_types.iter().any(|sql_type| sql_type.base.is_oid_alias())
    {
        return false;
    }

    // A cast of a parameter changes the order of several conditions, and with it the rows for which one may fail.
    let mut condition_count = 0;
    plan.action.parts().1.steps().all(|step| match &step.kind {
        NodeKind::Values { .. } | NodeKind::OneRow => matches!(plan.action, Action::Insert(_)),
        NodeKind::Scan(scan) => looks_up_one_row(scan),
        NodeKind::Filter { conditions, .. } => {
            condition_count += conditions.len();
            condition_count <= 1
        }
        NodeKind::Compute { .. }
        | NodeKind::Group(_)
        | NodeKind::Limit { .. }
        | NodeKind::Lock { .. }
        | NodeKind::Sort(_) => true,
        _ => false,
    })
}

fn looks_up_one_row(scan: &Scan) -> bool {
    let table = &scan.target.table;
    let [path] = &scan.paths[..] else { return false };
    let Some(index) = path.index.map(|position| &table.indexes[position]) else { return false };

    // Only a literal can prove that a partial index has the row. No index is better than the primary key.
    let has_partial_index = scan.indexes.iter().any(|bound| !bound.predicate.is_empty());
    path.is_lookup(index)
        && path.equal.iter().all(|equal| matches!(equal, KeyValue::One(_)))
        && (index.storage.is_none() || !has_partial_index)
        && !table.is_etcd()
}
