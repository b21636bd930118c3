//! `cargo xtask fuzz`: builds the fuzzer with instrumentation for coverage, and runs its targets one after the other.

use std::{
    fs::{self, File},
    io,
    path::Path,
    process::{Command, ExitCode},
};

use crate::run;

/// The instrumentation that libFuzzer needs. A stable compiler has it, unlike the sanitizers.
const RUSTFLAGS: &str = "-Cpasses=sancov-module -Cllvm-args=-sanitizer-coverage-level=4 \
    -Cllvm-args=-sanitizer-coverage-inline-8bit-counters -Cllvm-args=-sanitizer-coverage-pc-table \
    -Cllvm-args=-sanitizer-coverage-trace-compares";
const TARGET_VARIABLE: &str = "HOLDFAST_FUZZ_TARGET";
/// Unit of the times in `/proc`.
const TICKS_PER_SECOND: u64 = 100;

/// Runs the targets whose names contain a filter, and prints a line for each.
pub(crate) fn run(root: &Path, filter: &str, seconds: u32) -> ExitCode {
    match fuzz_all(&root.join("fuzz"), filter, seconds) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(why) => {
            eprintln!("xtask: {why}");
            ExitCode::FAILURE
        }
    }
}

/// Returns `true` if no target has failed.
fn fuzz_all(folder: &Path, filter: &str, seconds: u32) -> Result<bool, String> {
    // With an explicit platform, cargo does not instrument build scripts and macros.
    let platform = run::output(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let mut cargo = run::cargo(folder);
    cargo.args(["build", "--target-dir", "target", "--target", platform.trim()]).env("RUSTFLAGS", RUSTFLAGS);
    if !run::succeeds(&mut cargo) {
        return Err("the fuzzer does not build".to_owned());
    }
    let program = folder.join("target").join(platform.trim()).join("debug/fuzz");
    let names = run::output(Command::new(&program).env_remove(TARGET_VARIABLE))?;
    let names: Vec<&str> = names.lines().filter(|name| name.contains(filter)).collect();
    if names.is_empty() {
        return Err(format!("no fuzz target has `{filter}` in its name"));
    }
    let mut have_passed = true;
    for name in names {
        have_passed &= fuzz(&program, folder, name, seconds).map_err(|error| format!("{name}: {error}"))?;
    }
    Ok(have_passed)
}

/// Runs one target until its time is over or an input fails. Returns `true` in the first case.
fn fuzz(program: &Path, folder: &Path, name: &str, seconds: u32) -> io::Result<bool> {
    let log = folder.join(format!("artifacts/{name}.log"));
    fs::create_dir_all(folder.join("artifacts"))?;
    let mut command = Command::new(program);
    command.current_dir(folder).env(TARGET_VARIABLE, name).stderr(File::create(&log)?);
    command.args([format!("corpus/{name}"), format!("-artifact_prefix=artifacts/{name}-")]);
    command.args([
        &format!("-max_total_time={seconds}"),
        "-len_control=10",
        "-timeout=60",
        "-print_final_stats=1",
    ]);
    let before = cpu_ticks_of_children()?;
    let has_passed = command.status()?.success();
    let cpu_seconds = (cpu_ticks_of_children()? - before) / TICKS_PER_SECOND;
    let output = String::from_utf8_lossy(&fs::read(&log)?).into_owned();
    let executions = output.lines().find_map(|line| line.strip_prefix("stat::number_of_executed_units:"));
    let result = if has_passed { "ok".to_owned() } else { format!("FAILED, see {}", log.display()) };
    println!(
        "{name:22} {cpu_seconds:5} CPU seconds {:>10} executions  {result}",
        executions.unwrap_or("0").trim()
    );
    Ok(has_passed)
}

/// Returns the CPU time of the child processes that have ended: the fields `cutime` and `cstime` of this process.
fn cpu_ticks_of_children() -> io::Result<u64> {
    let stat = fs::read_to_string("/proc/self/stat")?;
    let fields = stat.rsplit(") ").next().unwrap_or_default().split(' ');
    Ok(fields.skip(13).take(2).filter_map(|ticks| ticks.parse::<u64>().ok()).sum())
}
