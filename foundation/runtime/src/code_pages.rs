//! Maps the program's code with huge pages once the process is busy.
//!
//! A request runs through hundreds of pages of code, far more than the processor keeps translations for. Huge pages stay a
//! part of the file's cache, so all nodes of a machine share them. But they make all code resident, which an idle node avoids.

use std::{fs::read_to_string, ops::Range, time::Duration};

use crate::{clock::read_clock, task::spawn_blocking, time::sleep};

const HUGE_PAGE_BYTES: usize = 2 << 20;
/// The advice `MADV_COLLAPSE` of Linux 6.1, which the crate `libc` lacks for musl.
const COLLAPSE: libc::c_int = 25;

/// The process is busy if it uses [`BUSY_TIME`] of the processors within this interval.
const INTERVAL: Duration = Duration::from_secs(1);
const BUSY_TIME: Duration = Duration::from_millis(200);
/// Number of busy intervals in which the kernel is asked. It refuses while a new file is not written to the disk yet.
const TRIES: usize = 60;

/// Returns when the code has huge pages, or when the kernel or the file system has turned out to lack them.
pub async fn use_huge_pages_for_code() {
    for _ in 0..TRIES {
        wait_until_busy().await;

        // The kernel reads the rest of the code from the disk.
        if !matches!(spawn_blocking(collapse).await, Ok(Some(libc::EAGAIN))) {
            return;
        }
    }
}

async fn wait_until_busy() {
    loop {
        let before = read_clock(libc::CLOCK_PROCESS_CPUTIME_ID);
        sleep(INTERVAL).await;
        if read_clock(libc::CLOCK_PROCESS_CPUTIME_ID) >= before + BUSY_TIME {
            return;
        }
    }
}

/// Asks the kernel for huge pages, and returns the number of its error, if any.
#[allow(unsafe_code, reason = "std cannot give advice on memory")]
fn collapse() -> Option<libc::c_int> {
    let own_address = (collapse as fn() -> _) as usize;
    let pages = huge_pages_around(&read_to_string("/proc/self/maps").ok()?, own_address)?;

    // SAFETY: The addresses are mapped, and this advice changes neither their content nor their protection.
    let result = unsafe { libc::madvise(pages.start as *mut libc::c_void, pages.len(), COLLAPSE) };
    std::io::Error::last_os_error().raw_os_error().filter(|_| result != 0)
}

/// Returns the whole huge pages of the mapping that contains `address`. `maps` has the format of `/proc/self/maps`.
fn huge_pages_around(maps: &str, address: usize) -> Option<Range<usize>> {
    let addresses = |line: &str| {
        let (start, end) = line.split_once(' ')?.0.split_once('-')?;
        Some(usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?)
    };
    let Range { start, end } = maps.lines().filter_map(addresses).find(|it| it.contains(&address))?;
    Some(start.next_multiple_of(HUGE_PAGE_BYTES)..end - end % HUGE_PAGE_BYTES).filter(|it| !it.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_huge_pages_of_the_right_mapping_are_chosen() {
        let maps =
            "00200000-00390000 r--p 00000000 fe:00 7 /a b\n00390000-00a10000 r-xp 00190000 fe:00 7 /a b\n";
        assert_eq!(huge_pages_around(maps, 0x39_0010), Some(0x40_0000..0xa0_0000));
        assert_eq!(huge_pages_around(maps, 0x20_0010), None);
        assert_eq!(huge_pages_around(maps, 0xb0_0000), None);
    }
}
