//! The rules of the grammar. Each module adds the methods for one part of the language to the parser.

mod aggregate;
mod alter;
pub(crate) mod build;
mod call;
mod change;
mod change_stream;
mod copy;

mod from;
mod function;
mod grant;
mod operand;
mod operator;
mod partition;
mod policy;
mod query;
mod ranges;
mod role;
mod schema;
mod sequence;
mod session;
mod spanner;
mod statement;
mod table;
mod trigger;
mod type_name;
mod user_type;
mod window;

pub(crate) use self::spanner::{NO_SKIP_RANGE, row_id_column};
