"""Packs the static binary `holdfast`. `cargo xtask dist` runs this at the workspace's root, with the folder of the
binary."""

import base64
import gzip
import hashlib
import json
import os
import platform
import re
import shutil
import ssl
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path
from string import Template

DEPLOY = Path(__file__).parent
DIST = Path(sys.argv[1])
BINARY = DIST / "holdfast"
MACHINE = platform.machine()
COMPLETIONS = {
    "bash": "bash-completion/completions/holdfast",
    "zsh": "zsh/vendor-completions/_holdfast",
    "fish": "fish/vendor_completions.d/holdfast.fish",
}
GLIBC_NOTICE = """The binary contains the GNU C Library {} under the GNU Lesser General Public License 2.1 or later:
https://www.gnu.org/software/libc/. `cargo xtask dist` links Holdfast with the version on your machine."""


def output_of(*command):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, encoding="utf-8").stdout


def write(path, content, mode=0o644):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    path.chmod(mode)


def collect_licences():
    """Returns the licences of Holdfast and of the libraries in its binary. Each text appears once."""
    cargo = os.environ.get("CARGO", "cargo")
    tree = output_of(cargo, "tree", "--package=server", "--edges=normal,no-proc-macro", "--prefix=none")
    linked = {" ".join(line.split()[:2]) for line in tree.splitlines()}
    users = {Path("LICENSE").read_text(): ["Holdfast"], GLIBC_NOTICE.format(platform.libc_ver()[1]): ["glibc"]}
    for crate in json.loads(output_of(cargo, "metadata", "--format-version=1"))["packages"]:
        name = f"{crate['name']} v{crate['version']}"
        if crate["source"] and name in linked:
            files = sorted(
                file
                for file in Path(crate["manifest_path"]).parent.rglob("*")
                if not file.parent.name.startswith("test")
            )
            texts = [
                file.read_text("utf-8")
                for file in files
                if file.is_file() and re.match("(?i)licen[cs]e|notice", file.name)
            ]
            for text in dict.fromkeys(texts or [crate["license"]]):
                users.setdefault(text, []).append(name)
    for name, text in re.findall(r"(?s)/\*! (\w+)\n(.*?)\*/", Path("console/dist/console.js").read_text("utf-8")):
        users.setdefault(text, []).append(name)
    return "".join(f"==== {', '.join(names)}\n\n{text.strip()}\n\n" for text, names in users.items())


def pack_archive(root, version, licences):
    name = f"holdfast-{version}-linux-{MACHINE}"
    shutil.copy(BINARY, root)
    write(root / "LICENSES", licences)

    def give_to_root(entry):
        entry.uid, entry.gid, entry.uname, entry.gname = 0, 0, "root", "root"
        return entry

    with tarfile.open(DIST / f"{name}.tar.gz", "w:gz", compresslevel=6) as archive:
        archive.add(root, name, filter=give_to_root)


def pack_debian(root, version, licences):
    if not shutil.which("dpkg-deb"):
        print("there is no Debian package, because dpkg-deb is missing", file=sys.stderr)
        return
    source, share = DEPLOY / "debian", root / "usr/share"
    for name, folder, mode in [
        ("holdfast.service", "lib/systemd/system", 0o644),
        ("holdfast.toml", "etc/holdfast", 0o644),
        ("environment", "etc/holdfast", 0o600),
        ("conffiles", "DEBIAN", 0o644),
        *((script, "DEBIAN", 0o755) for script in ["postinst", "prerm", "postrm"]),
    ]:
        write(root / folder / name, (source / name).read_bytes(), mode)
    write(root / "usr/bin/holdfast", BINARY.read_bytes(), 0o755)
    write(share / "doc/holdfast/copyright", (source / "copyright").read_bytes())
    write(share / "holdfast/LICENSES", licences)
    write(share / "doc/holdfast/changelog.gz", gzip.compress(Path("CHANGELOG.md").read_bytes(), mtime=0))
    for name in ["prometheus/alerts.yml", "grafana/holdfast.json"]:
        write(share / "holdfast" / name, (DEPLOY / name).read_bytes())
    for shell, name in COMPLETIONS.items():
        write(share / name, output_of(BINARY, "completions", shell))
    (share / "man/man1").mkdir(parents=True)
    output_of(BINARY, "man", share / "man/man1")
    output_of("gzip", "--best", "--no-name", "--recursive", share / "man")
    fields = {
        "version": version,
        "architecture": output_of("dpkg", "--print-architecture").strip(),
        "kibibytes": sum(file.stat().st_size for file in root.rglob("*")) // 1024,
    }
    write(root / "DEBIAN/control", Template((source / "control").read_text()).substitute(fields))
    output_of("dpkg-deb", "--root-owner-group", "-Zgzip", "--build", root, DIST)


def pack_wheel(root, version, licences):
    # A static binary suits both C libraries.
    platforms, source = [f"manylinux_2_17_{MACHINE}", f"musllinux_1_1_{MACHINE}"], DEPLOY / "python"
    information = root / f"holdfast-{version}.dist-info"
    shutil.copytree(source / "holdfast", root / "holdfast", ignore=shutil.ignore_patterns("__pycache__"))
    write(root / f"holdfast-{version}.data/scripts/holdfast", BINARY.read_bytes(), 0o755)
    write(information / "licenses/LICENSES", licences)
    metadata = Template((source / "METADATA").read_text()).substitute(version=version)
    write(information / "METADATA", f"{metadata}\n{(source / 'README.md').read_text('utf-8')}")
    write(information / "entry_points.txt", "[pytest11]\nholdfast = holdfast.fixtures\n")
    tags = "".join(f"Tag: py3-none-{name}\n" for name in platforms)
    write(information / "WHEEL", f"Wheel-Version: 1.0\nGenerator: xtask\nRoot-Is-Purelib: false\n{tags}")
    with zipfile.ZipFile(
        DIST / f"holdfast-{version}-py3-none-{'.'.join(platforms)}.whl", "w", zipfile.ZIP_DEFLATED
    ) as wheel:
        record = ""
        for file in sorted(filter(Path.is_file, root.rglob("*"))):
            wheel.write(file, file.relative_to(root))
            digest = base64.urlsafe_b64encode(hashlib.sha256(file.read_bytes()).digest()).decode().rstrip("=")
            record += f"{file.relative_to(root)},sha256={digest},{file.stat().st_size}\n"
        wheel.writestr(f"{information.name}/RECORD", f"{record}{information.name}/RECORD,,\n")


def prepare_image(licences):
    """Writes the folder from which a container engine builds the image."""
    context = DIST / "image"
    write(context / "Dockerfile", (DEPLOY / "container/Containerfile").read_bytes())
    write(context / "system/usr/bin/holdfast", BINARY.read_bytes(), 0o755)
    write(context / "system/usr/share/doc/holdfast/LICENSES", licences)
    # Backups to S3 need authorities. Debian keeps the public ones apart from those that only this machine trusts.
    files = sorted(Path("/usr/share/ca-certificates/mozilla").glob("*.crt")) or [
        Path(ssl.get_default_verify_paths().openssl_cafile)
    ]
    write(context / "system/etc/ssl/certs/ca-certificates.crt", b"".join(file.read_bytes() for file in files))
    (context / "state/holdfast").mkdir(parents=True, exist_ok=True)


def main():
    os.umask(0o022)
    BINARY.chmod(0o755)
    version, licences = output_of(BINARY, "--version").split()[1], collect_licences()
    for pack in [pack_archive, pack_debian, pack_wheel]:
        with tempfile.TemporaryDirectory() as root:
            os.chmod(root, 0o755)
            pack(Path(root), version, licences)
    prepare_image(licences)
    files = sorted(file for file in DIST.iterdir() if file.is_file() and file.name != "SHA256SUMS")
    write(
        DIST / "SHA256SUMS",
        "".join(f"{hashlib.sha256(file.read_bytes()).hexdigest()}  {file.name}\n" for file in files),
    )
    for file in files:
        print(f"{file.stat().st_size / 1e6:5.1f} MB  {file}")


main()
