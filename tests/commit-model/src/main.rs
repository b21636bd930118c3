//! A randomized model of transactions over several ranges. `docs/adr/0054-rules-of-two-phase-commit.md` has the rules.
//!
//! The model has no code of the product, no disks and no clocks. A Raft group is a list of states, and a run is a list of
//! [`Step`](step::Step)s in any order. So each message can be lost, late or repeated, and each coordinator can die.
//!
//! | module | task |
//! |---|---|
//! | `workload`, `step`, `omission` | what a run consists of: transactions, steps, and a rule that is left out |
//! | `story` | describes a run |
//! | `timestamps`, `range_state`, `leader`, `cluster` | the service and the ranges, each with its rules |
//! | `reader`, `coordinator` | a transaction, with its rules |
//! | `world`, `invariants` | takes steps, and checks their results |
//! | `search`, `counterexample` | try random runs, and shorten one that fails |
//! | `textbook`, `lesson` | two-phase and three-phase commit of the textbooks, beside ours |

mod cluster;
mod coordinator;
mod counterexample;
mod invariants;
mod leader;
mod lesson;
mod omission;
mod range_state;
mod reader;
mod search;
mod step;
mod story;
#[cfg(test)]
mod tests;
mod textbook;
mod timestamps;
mod workload;
mod world;

use std::process::ExitCode;

use omission::Omission;

const USAGE: &str = "usage: cargo xtask sim --commits [--seeds N | --omissions | --without RULE | --lesson]

--seeds N       runs N seeds with all rules (default: 200000); fails with a short run that breaks an invariant
--omissions     leaves out each rule in turn, and prints a table; fails if a rule is not needed
--without RULE  prints a short run that fails without this rule; the table has the names
--lesson        prints the runs that docs/learn/transactions.md shows";

/// Number of seeds that a search tries by default.
const SEEDS: u64 = 200_000;

fn main() -> ExitCode {
    let args = Vec::from_iter(std::env::args().skip(1));
    let passed = match Vec::from_iter(args.iter().map(String::as_str))[..] {
        [] => Some(check_all_rules(SEEDS)),
        ["--seeds", seeds] => seeds.parse().ok().map(check_all_rules),
        ["--omissions"] => Some(list_omissions()),
        ["--without", name] => Omission::ALL.iter().find(|known| format!("{known:?}") == name).map(explain),
        ["--lesson"] => {
            lesson::runs().iter().for_each(|run| println!("{run}"));
            Some(true)
        }
        _ => None,
    };
    passed.map_or_else(
        || {
            eprintln!("{USAGE}");
            ExitCode::from(2)
        },
        |passed| ExitCode::from(u8::from(!passed)),
    )
}

fn check_all_rules(seeds: u64) -> bool {
    match search::find(None, seeds) {
        Ok(totals) => println!("{seeds} seeds, no violation: {totals:?}"),
        Err(counterexample) => {
            println!("{counterexample}");
            return false;
        }
    }
    true
}

fn list_omissions() -> bool {
    println!("| name | what is left out | seeds | steps | violation |\n|---|---|--:|--:|---|");
    let is_missed = |omission: &&Omission| {
        let found = search::find(Some(**omission), SEEDS).err();
        let cells = found.as_ref().map_or(format!("not in {SEEDS} | |"), |found| {
            format!("{} | {} | {}", found.seed + 1, found.steps, found.violation)
        });
        println!("| `{omission:?}` | {} | {cells} |", omission.text());
        found.is_none()
    };
    Omission::ALL.iter().filter(is_missed).count() == 0
}

fn explain(omission: &Omission) -> bool {
    search::find(Some(*omission), SEEDS).inspect_err(|counterexample| println!("{counterexample}")).is_err()
}
