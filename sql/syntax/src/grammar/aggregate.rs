//! Parses `CREATE AGGREGATE`.

use sql_types::SqlResult;

use super::function::invalid_definition;
use crate::{
    ast::{AggregateClause, CreateFunction, FunctionOptions, FunctionStatement, SchemaStatement},
    parser::Parser,
};

/// Lists the options that only make an aggregate faster.
#[rustfmt::skip]
const WITHOUT_EFFECT: &[&str] = &[
    "combinefunc", "deserialfunc", "finalfunc_modify", "mfinalfunc", "mfinalfunc_modify", "minitcond", "minvfunc", "msfunc", "msspace",
    "mstype", "serialfunc", "sortop", "sspace",
];

impl Parser<'_> {
    pub(super) fn parse_create_aggregate(&mut self, may_replace: bool) -> SqlResult<SchemaStatement> {
        self.expect("aggregate")?;
        let name = self.parse_routine_name()?;
        let mut words = (1..).map(|ahead| self.peek_at(ahead)).take_while(|word| !matches!(*word, ")" | ""));
        if words.any(|word| matches!(word, "=" | "order")) {
            return Err(self.unsupported("an aggregate with BASETYPE or ORDER BY"));
        }
        let parameters = self.parse_parameters()?;
        let (mut transition, mut state, mut initial, mut finisher) = (None, None, None, None);
        let mut options = FunctionOptions { volatility: Some('i'), ..FunctionOptions::default() };
        self.parse_enclosed_list(|parser| {
            parser
                .refuse_any("an aggregate with ", &["finalfunc_extra", "mfinalfunc_extra", "hypothetical"])?;
            let option = parser.parse_label()?;
            parser.expect("=")?;
            match option.as_str() {
                "sfunc" => transition = Some(parser.parse_routine_name()?),
                "stype" => state = Some(parser.parse_type_source()?),
                "initcond" => initial = Some(parser.parse_option_value()?),
                "finalfunc" => finisher = Some(parser.parse_routine_name()?),
                "parallel" => {
                    options.parallel =
                        parser.parse_option_value()?.chars().next().filter(|first| "sru".contains(*first))
                }
                other if WITHOUT_EFFECT.contains(&other) => {
                    while !matches!(parser.peek(), "," | ")" | "") {
                        let length = if parser.peek() == "(" {
                            (1..).position(|ahead| matches!(parser.peek_at(ahead), ")" | ""))
                        } else {
                            None
                        };
                        parser.skip(length.map_or(1, |inner| inner + 2));
                    }
                }
                _ => return Err(parser.syntax_error()),
            }
            Ok(())
        })?;
        let (transition, state) =
            transition.zip(state).ok_or_else(|| invalid_definition("an aggregate needs SFUNC and STYPE"))?;
        let create = CreateFunction {
            may_replace,
            is_procedure: false,
            name,
            parameters,
            result: None,
            returns_set: false,
            is_plpgsql: false,
            body: String::new(),
            is_inline: false,
            options,
            aggregate: Some(AggregateClause { transition, state, initial, finisher }),
        };
        Ok(SchemaStatement::Function(FunctionStatement::Create(Box::new(create))))
    }
}
