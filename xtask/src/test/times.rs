//! Reads and writes the recorded times of the tests, which `--record` measures.
//!
//! The budgets apply to these records, not to a run. So a slow or busy machine fails no test.

use std::{collections::BTreeMap, fmt::Write, fs, path::Path, time::Duration};

use super::{
    job::{JobOutcome, Kind},
    queue,
    size::Size,
};

/// Each line has a size, the name of a test, its seconds, and its seconds of CPU time.
pub(crate) const FILE: &str = "xtask/test-times.tsv";

/// Name of the line with the sum of the short unit tests.
const OTHERS: &str = "(all others)";
/// Time from which a quick unit test gets its own line.
const OWN_LINE_FROM: Duration = Duration::from_secs(2);
/// Factor by which a test must exceed its recorded CPU time, or [`OWN_LINE_FROM`], before the record counts as outdated.
const OUTDATED_FACTOR: u32 = 20;

#[derive(Clone, Copy, Default)]
struct TestTime {
    elapsed: Duration,
    cpu: Duration,
}

/// The recorded times, by the names of the size and of the test.
#[derive(Default)]
pub(crate) struct TestTimes(BTreeMap<(&'static str, String), TestTime>);

impl TestTimes {
    pub(crate) fn read(root: &Path) -> Result<TestTimes, String> {
        TestTimes::parse(&fs::read_to_string(root.join(FILE)).map_err(|error| format!("{FILE}: {error}"))?)
    }

    pub(crate) fn parse(text: &str) -> Result<TestTimes, String> {
        let seconds = |field: &str| Duration::try_from_secs_f64(field.parse().ok()?).ok();
        let row = |line: &str| {
            let [size, name, elapsed, cpu] = Vec::from_iter(line.split('\t'))[..] else { return None };
            let size = Size::all().map(Size::name).find(|known| *known == size)?;
            Some(((size, name.to_owned()), TestTime { elapsed: seconds(elapsed)?, cpu: seconds(cpu)? }))
        };
        let rows = text.lines().map(|line| row(line).ok_or_else(|| format!("{FILE}: invalid line `{line}`")));
        rows.collect::<Result<_, _>>().map(TestTimes)
    }

    /// Applies `change` to the file.
    pub(crate) fn update(root: &Path, change: impl FnOnce(&mut TestTimes)) -> Result<(), String> {
        let mut times = TestTimes::read(root)?;
        change(&mut times);
        fs::write(root.join(FILE), times.text()).map_err(|error| format!("{FILE}: {error}"))
    }

    fn text(&self) -> String {
        let mut text = String::new();
        for ((size, name), time) in &self.0 {
            let _ = writeln!(
                text,
                "{size}\t{name}\t{:.1}\t{:.1}",
                time.elapsed.as_secs_f64(),
                time.cpu.as_secs_f64()
            );
        }
        text
    }

    fn get(&self, size: Size, test: &str) -> Option<&TestTime> {
        self.0.get(&(size.name(), test.to_owned()))
    }

    fn of_size(&self, size: Size) -> impl Iterator<Item = (&str, &TestTime)> {
        let rows = self.0.iter().filter(move |((own, _), _)| *own == size.name());
        rows.map(|((_, name), time)| (name.as_str(), time))
    }

    /// Returns `None` for a test that is short or new.
    pub(crate) fn seconds(&self, size: Size, test: &str) -> Option<u64> {
        self.get(size, test).map(|time| time.elapsed.as_secs())
    }

    /// Records the tests that get their own line, and keeps all other lines.
    ///
    /// It records nothing for a skipped test, whose time would be too short for a machine that has its tools.
    pub(crate) fn record_tests(&mut self, outcomes: &[JobOutcome]) {
        for outcome in outcomes.iter().filter(|outcome| gets_own_line(outcome) && outcome.count.skipped == 0)
        {
            let time = TestTime { elapsed: outcome.elapsed, cpu: outcome.cpu };
            self.0.insert((outcome.size.name(), outcome.name.clone()), time);
        }
    }

    /// Replaces the lines of `size`. `outcomes` are those of all its tests.
    pub(crate) fn record_size(&mut self, size: Size, outcomes: &[JobOutcome]) {
        let is_kept =
            |name: &str| outcomes.iter().any(|outcome| outcome.name == name && gets_own_line(outcome));
        self.0.retain(|(own, name), _| *own != size.name() || is_kept(name));
        self.record_tests(outcomes);
        for outcome in outcomes.iter().filter(|outcome| !gets_own_line(outcome)) {
            let others = self.0.entry((size.name(), OTHERS.to_owned())).or_default();
            others.elapsed += outcome.elapsed;
            others.cpu += outcome.cpu;
        }
    }

    /// Checks that the lines of `size` describe the tests that have run.
    ///
    /// Errors: the tests that are new, gone, or many times as costly as recorded.
    pub(crate) fn check_complete(&self, size: Size, outcomes: &[JobOutcome]) -> Result<(), String> {
        let is_unrecorded = |outcome: &&JobOutcome| match self.get(size, &outcome.name) {
            None if needs_own_line(outcome) => true,
            time => {
                outcome.cpu > OUTDATED_FACTOR * time.map_or(OWN_LINE_FROM, |time| time.cpu.max(OWN_LINE_FROM))
            }
        };
        let is_gone = |name: &&str| *name != OTHERS && outcomes.iter().all(|outcome| outcome.name != *name);
        let unrecorded =
            outcomes.iter().filter(is_unrecorded).map(|outcome| format!("new or slower: {}\n", outcome.name));
        let gone =
            self.of_size(size).map(|(name, _)| name).filter(is_gone).map(|name| format!("gone: {name}\n"));
        let differences: String = unrecorded.chain(gone).collect();
        if differences.is_empty() {
            return Ok(());
        }
        Err(format!(
            "{FILE} is outdated\n{differences}`{} --record` records each test that is not skipped",
            size.command()
        ))
    }

    /// Estimates the time of the tests of `size` on two cores. The cores, the queue's slots or the slowest test decide it.
    pub(crate) fn estimate(&self, size: Size) -> Duration {
        let [mut alone, mut elapsed, mut cpu, mut slowest] = [Duration::ZERO; 4];
        for (name, time) in self.of_size(size) {
            if queue::ALONE.contains(&name) {
                alone += time.elapsed;
                continue;
            }
            elapsed += time.elapsed;
            cpu += time.cpu;
            if name != OTHERS {
                slowest = slowest.max(time.elapsed);
            }
        }
        alone + (cpu / 2).max(elapsed / queue::max_jobs(2) as u32).max(slowest)
    }
}

/// Returns whether the test must be recorded however short it is.
fn needs_own_line(outcome: &JobOutcome) -> bool {
    outcome.kind == Kind::Integration || outcome.size.is_long()
}

fn gets_own_line(outcome: &JobOutcome) -> bool {
    needs_own_line(outcome) || outcome.elapsed >= OWN_LINE_FROM
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test::count::TestCount;

    fn outcome(name: &str, seconds: u64) -> JobOutcome {
        JobOutcome {
            name: name.to_owned(),
            kind: if name.starts_with("it::") { Kind::Integration } else { Kind::Unit },
            size: Size::Quick,
            count: TestCount::one(true),
            elapsed: Duration::from_secs(seconds),
            cpu: Duration::from_secs(seconds),
            output: String::new(),
        }
    }

    #[test]
    fn recording_replaces_one_size_and_sums_its_short_unit_tests() -> Result<(), String> {
        let mut times = TestTimes::parse(
            "more\tm\t7\t6\nquick\tgone\t9\t9\nquick\tit::s\t5\t4\nquick\t(all others)\t8\t8",
        )?;
        let skipped = JobOutcome { count: TestCount::SKIPPED, ..outcome("it::s", 0) };
        times.record_size(Size::Quick, &[outcome("a", 1), outcome("b", 1), outcome("c", 3), skipped]);
        assert_eq!(
            times.text(),
            "more\tm\t7.0\t6.0\nquick\t(all others)\t2.0\t2.0\nquick\tc\t3.0\t3.0\nquick\tit::s\t5.0\t4.0\n"
        );
        Ok(())
    }

    #[test]
    fn a_test_that_was_always_skipped_stays_new() {
        let mut times = TestTimes::default();
        let outcomes = [JobOutcome { count: TestCount::SKIPPED, ..outcome("it::s", 0) }];
        times.record_size(Size::Quick, &outcomes);
        assert!(times.check_complete(Size::Quick, &outcomes).is_err_and(|why| why.contains("it::s")));
    }

    #[test]
    fn tests_that_are_new_gone_or_much_slower_are_named() -> Result<(), String> {
        let times = TestTimes::parse("quick\tit::a\t5\t5\nquick\t(all others)\t1\t1\nmore\tit::b\t1\t1")?;
        times.check_complete(Size::Quick, &[outcome("it::a", 50), outcome("unit", 10)])?;
        for (outcomes, wanted) in [
            (vec![], "gone: it::a"),
            (vec![outcome("it::a", 500)], "slower: it::a"),
            (vec![outcome("it::a", 5), outcome("it::b", 0)], "slower: it::b"),
            (vec![outcome("it::a", 5), outcome("unit", 100)], "slower: unit"),
        ] {
            assert!(
                times.check_complete(Size::Quick, &outcomes).is_err_and(|why| why.contains(wanted)),
                "{wanted}"
            );
        }
        Ok(())
    }

    #[test]
    fn invalid_lines_are_refused() {
        for line in ["tiny\ta\t1\t1", "quick\ta\t1", "quick\ta\t-1\t1"] {
            assert!(TestTimes::parse(line).is_err(), "{line}");
        }
    }
}
