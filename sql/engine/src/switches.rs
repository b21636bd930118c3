//! Lists the rewrite rules and the methods that a session can turn off, to compare plans and their results.

/// A rewrite rule, or a method that the optimizer can choose. A method that is off is still used if there is no other.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Switch {
    InlineCommonTables,
    MergeSubqueries,
    SubqueriesToJoins,
    FactorOr,
    SimplifyOuterJoins,
    PushFilters,
    MinMax,
    EvaluateOnce,
    SeqScan,
    IndexScan,
    IndexOnlyScan,
    HashJoin,
    NestedLoop,
    Sort,
}

/// The variable that lists the names of the rules that are off.
const DISABLED_RULES: &str = "holdfast.disabled_rules";

const RULES: [(&str, Switch); 8] = [
    ("inline_common_tables", Switch::InlineCommonTables),
    ("merge_subqueries", Switch::MergeSubqueries),
    ("subqueries_to_joins", Switch::SubqueriesToJoins),
    ("factor_or", Switch::FactorOr),
    ("simplify_outer_joins", Switch::SimplifyOuterJoins),
    ("push_filters", Switch::PushFilters),
    ("min_max", Switch::MinMax),
    ("evaluate_once", Switch::EvaluateOnce),
];

/// The variable of each method.
const METHODS: [(&str, Switch); 6] = [
    ("enable_seqscan", Switch::SeqScan),
    ("enable_indexscan", Switch::IndexScan),
    ("enable_indexonlyscan", Switch::IndexOnlyScan),
    ("enable_hashjoin", Switch::HashJoin),
    ("enable_nestloop", Switch::NestedLoop),
    ("enable_sort", Switch::Sort),
];

/// The state of all switches. By default, all are on.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Switches {
    /// One bit for each switch.
    off: u16,
}

impl Switches {
    pub(crate) fn is_on(self, switch: Switch) -> bool {
        self.off & 1 << switch as u16 == 0
    }

    /// Applies the new value of a variable, if that variable sets switches.
    pub(crate) fn apply(&mut self, variable: &str, value: &str) {
        let mut set = |switch: Switch, is_off: bool| {
            self.off = self.off & !(1 << switch as u16) | u16::from(is_off) << switch as u16;
        };
        if variable == DISABLED_RULES {
            RULES
                .into_iter()
                .for_each(|(name, rule)| set(rule, value.split(',').any(|item| item.trim() == name)));
        } else if let Some((_, method)) = METHODS.into_iter().find(|(name, _)| *name == variable) {
            set(method, value == "off");
        }
    }
}
