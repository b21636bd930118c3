//! Checks the fuzzer, which is a separate workspace and is not compiled by the tests.

use super::sources::Sources;

/// Checks that the program in `fuzz/` includes the targets of every crate, and that its README describes each target.
pub(super) fn listed(sources: &Sources) -> Vec<String> {
    let text_of =
        |path: &str| sources.files.iter().find(|file| file.path == path).map_or("", |file| &file.text);
    let (manifest, program) = (text_of("fuzz/Cargo.toml"), text_of("fuzz/src/main.rs"));
    let readme = text_of("fuzz/README.md");
    let mut problems = Vec::new();
    for file in sources.rust() {
        let Some((folder, _)) = file.path.split_once("/src/").filter(|_| file.path.ends_with("/fuzzing.rs"))
        else {
            continue;
        };
        let dependency = manifest.lines().find(|line| line.contains(&format!("\"../{folder}\"")));
        let name = dependency.and_then(|line| line.split(' ').next()).map(|name| name.replace('-', "_"));
        if !name.is_some_and(|name| program.contains(&format!("{name}::fuzzing::"))) {
            problems.push(format!("fuzz/src/main.rs: lacks the targets of {}", file.path));
        }
        let targets = file.text.split("Target { name: \"").skip(1).filter_map(|rest| rest.split('"').next());
        let missing = targets.filter(|target| !readme.contains(&format!("`{target}`")));
        problems.extend(missing.map(|target| format!("fuzz/README.md: lacks the target {target}")));
    }
    problems
}
