//! Rewrites a plan by rules that keep its result and need no statistics. Each rule has a file, and can be turned off.
//!
//! No rule moves or copies a volatile expression.

mod common_tables;
mod constants;
mod filters;
mod min_max;
mod needed_slots;
mod or_factors;
mod outer_joins;
mod partitions;
mod semi_joins;
mod subqueries;

use sql_types::SqlResult;

pub(crate) use self::filters::push_filters;
use crate::{
    limits::StackLimit,
    plan::Plan,
    switches::{Switch, Switches},
};

type Rule = fn(&mut Plan, StackLimit) -> SqlResult<()>;

/// The rules that prepare the optimizer's choice, in their order.
const RULES: [(Switch, Rule); 8] = [
    (Switch::InlineCommonTables, common_tables::inline),
    (Switch::MergeSubqueries, subqueries::merge),
    (Switch::SubqueriesToJoins, semi_joins::convert),
    (Switch::FactorOr, or_factors::extract),
    (Switch::SimplifyOuterJoins, outer_joins::simplify),
    (Switch::PushFilters, filters::push_down),
    (Switch::PushFilters, partitions::prune),
    (Switch::MinMax, min_max::convert),
];

pub(crate) fn before_choice(plan: &mut Plan, switches: Switches) -> SqlResult<()> {
    let stack = StackLimit::here();
    for (_, rule) in RULES.into_iter().filter(|(switch, _)| switches.is_on(*switch)) {
        rule(plan, stack)?;
    }
    needed_slots::mark(plan, false)
}

pub(crate) fn after_choice(plan: &mut Plan, switches: Switches) -> SqlResult<()> {
    if switches.is_on(Switch::EvaluateOnce) {
        constants::evaluate_once(plan)?;
    }
    needed_slots::mark(plan, true)
}
