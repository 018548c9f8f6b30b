"""The Node.js clients of package.json, installed into build/node when they are not there."""
import fcntl
import json
import re
import shutil

from harness import ROOT, Skip, expect, need, note, run

HERE = ROOT / "tests" / "e2e" / "helpers" / "node"
NODE = ROOT / "build" / "node"
ENVIRONMENT = {"NODE_PATH": str(NODE / "node_modules")}


def wanted_packages():
    """The newest clients need Node.js 20; Debian 12 has 18."""
    _, out, _ = run([need("node"), "--version"])
    major = int(re.match(r"v(\d+)", out).group(1))
    name = "package.json" if major >= 20 else "package.node18.json"
    return HERE / name


def installed_version(name, directory):
    path = directory / "node_modules" / name / "package.json"
    return json.loads(path.read_text())["version"] if path.exists() else None


def install(directory=NODE, source=None):
    """Skips loudly when the registry is out of reach; anything else wrong is a failure."""
    need("npm")
    source = source or wanted_packages()
    wanted = json.loads(source.read_text())["dependencies"]
    if any(installed_version(name, directory) != version for name, version in wanted.items()):
        directory.mkdir(parents=True, exist_ok=True)
        shutil.copy(source, directory / "package.json")
        code, out, err = run(["npm", "install", "--prefix", directory, "--no-audit", "--no-fund",
                              "--legacy-peer-deps",
                              "--ignore-scripts", "--no-package-lock", "--fetch-retries", "1"],
                             limit_s=120)
        if code != 0:
            offline = re.search(
                r"EAI_AGAIN|ENOTFOUND|ECONNREFUSED|ENETUNREACH|ETIMEDOUT|network|E40[34]", err)
            expect(offline, f"npm install: {err[-1000:]}")
            raise Skip(f"npm cannot reach its registry ({offline.group(0)})")
    note(", ".join(f"{name} {installed_version(name, directory)}" for name in wanted))


if __name__ == "__main__":
    try:
        # Two parts of the long run may start together.
        with open(HERE / "package.json") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            install()
    except Skip as why:
        note(why)  # The tests that need the packages report the skip.
