//! Writes the files in which the kernel describes a host's CPUs and huge pages.

use std::fs;
use std::path::Path;

fn write(sysfs: &Path, file: &str, text: impl std::fmt::Display) {
    let path = sysfs.join(file);
    fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
    fs::write(path, format!("{text}\n")).expect("written");
}

/// Two sockets, with the cores `0,4` and `1,5`, and `2,6` and `3,7`.
pub(crate) fn write_cpus(sysfs: &Path) {
    write(sysfs, "devices/system/cpu/online", "0-7");
    for cpu in 0..8 {
        let folder = format!("devices/system/cpu/cpu{cpu}/topology");
        let core = cpu % 4;
        write(sysfs, &format!("{folder}/physical_package_id"), core / 2);
        write(sysfs, &format!("{folder}/thread_siblings_list"), format!("{core},{}", core + 4));
    }
}

pub(crate) fn write_huge_pages(sysfs: &Path, page_size_kib: u64, count: u64) {
    write(sysfs, &format!("kernel/mm/hugepages/hugepages-{page_size_kib}kB/nr_hugepages"), count);
}
