//! Reads what `dpkg-deb` and `tar` write.

use std::fs;
use std::process::Command;

use super::*;

const PACK: &str = "umask 022; mkdir -p tree/DEBIAN tree/usr/bin xebec-0.4.0-rc.1-linux-arm64/usr/local/bin
printf abc | tee tree/usr/bin/xebec >xebec-0.4.0-rc.1-linux-arm64/usr/local/bin/xebec
printf '%s\n' 'Package: xebec' 'Version: 0.4.0~rc.1' 'Architecture: arm64' >tree/DEBIAN/control
dpkg-deb -Zgzip --build tree deb; tar -czf archive xebec-*; tar -czf other tree";

#[test]
fn only_a_whole_package_is_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let packed = Command::new("sh").args(["-ec", PACK]).current_dir(&folder).output().expect("a shell");
    assert!(packed.status.success(), "{packed:?}");
    for (name, format) in [("deb", PackageFormat::Deb), ("archive", PackageFormat::Archive)] {
        let path = folder.path().join(name);
        let expected = PackageContents {
            format,
            version: "0.4.0-rc.1".parse().expect("a version"),
            architecture: "arm64".into(),
            binary_sha256: "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad".into(),
        };
        assert_eq!(PackageContents::read(&path).expect(name), expected);
        let whole = fs::read(&path).expect("read");
        // The last byte of a .deb may be padding.
        for length in 0..whole.len() - 1 {
            fs::write(&path, &whole[..length]).expect("written");
            assert!(PackageContents::read(&path).is_err(), "{length} bytes of {name}");
        }
    }
    let refusal = PackageContents::read(&folder.path().join("other")).expect_err("no package");
    assert_eq!(
        format!("{refusal:#}"),
        "this is not a whole .deb or .tar.gz of Xebec: it has no file usr/local/bin/xebec"
    );
}
