//! Finds out how much memory the system allows this process.

use std::{fs::read_to_string, path::Path};

/// Returns the memory of the machine, or the lowest limit of the cgroups around this process if that is less. `root` is the
/// root of the file system. Returns `None` if the system reports neither.
pub fn memory_limit_bytes(root: &Path) -> Option<u64> {
    let machine = read_to_string(root.join("proc/meminfo")).unwrap_or_default();
    let total = machine.lines().find_map(|line| line.strip_prefix("MemTotal:")?.trim().strip_suffix(" kB"));
    let of_machine = total.and_then(|kibibytes| kibibytes.parse::<u64>().ok()?.checked_mul(1024));

    let cgroups = read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    cgroups.lines().filter_map(|line| limit_of_cgroup(root, line)).chain(of_machine).min()
}

/// Returns the limit of the cgroup that a line of `/proc/self/cgroup` names.
fn limit_of_cgroup(root: &Path, line: &str) -> Option<u64> {
    let (controllers, path) = line.split_once(':')?.1.split_once(':')?;
    let (mount, file) = match controllers {
        "" => ("sys/fs/cgroup", "memory.max"),
        _ if controllers.split(',').any(|name| name == "memory") => {
            ("sys/fs/cgroup/memory", "memory.limit_in_bytes")
        }
        _ => return None,
    };

    // The limit of each parent holds too. A container may have only its own cgroup, mounted as the root. No limit reads `max`.
    let limit_in =
        |folder: &Path| read_to_string(root.join(mount).join(folder).join(file)).ok()?.trim().parse().ok();
    Path::new(path.trim_start_matches('/')).ancestors().filter_map(limit_in).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::temp_dir::TempDir;

    fn limit_with(files: &[(&str, &str)]) -> Option<u64> {
        let root = TempDir::new("memory-limit").expect("the disk works");
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().expect("the file is in a folder")).expect("the disk works");
            std::fs::write(path, text).expect("the disk works");
        }
        memory_limit_bytes(root.path())
    }

    #[test]
    fn the_lowest_limit_counts() {
        let machine = ("proc/meminfo", "MemTotal:        4 kB\nMemFree:  1 kB\n");
        assert_eq!((limit_with(&[]), limit_with(&[machine])), (None, Some(4096)));

        let (v2, own) = (("proc/self/cgroup", "0::/pods/a\n"), ("sys/fs/cgroup/pods/a/memory.max", "max\n"));
        assert_eq!(limit_with(&[machine, v2, own]), Some(4096));
        assert_eq!(limit_with(&[machine, v2, own, ("sys/fs/cgroup/pods/memory.max", "3000\n")]), Some(3000));
        assert_eq!(limit_with(&[machine, v2, ("sys/fs/cgroup/memory.max", "2000\n")]), Some(2000));

        let v1 = ("proc/self/cgroup", "5:cpu,cpuacct:/other\n4:memory:/docker/a\n");
        let file = "sys/fs/cgroup/memory/memory.limit_in_bytes";
        assert_eq!(limit_with(&[machine, v1, (file, "1000\n")]), Some(1000));
        assert_eq!(limit_with(&[machine, v1, (file, "9223372036854771712\n")]), Some(4096));
    }
}
