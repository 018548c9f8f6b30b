"""Container images as archives that Docker and containerd load, made without a registry.

Quorate's image is built from the Dockerfile by tests/dialects/containers.py, and kept with the
guests' other files, or in $QUORATE_IMAGE_ARCHIVE. With QUORATE_BIN, that program replaces the
image's own, so one build serves for many programs.
"""
import hashlib
import io
import json
import os
import pathlib
import re
import sys
import tarfile

from images import cached
from harness import QUORATE, ROOT, Skip
from helpers.hosts import do

sys.path.append(str(ROOT / "tests" / "dialects"))

import containers  # noqa: E402


def _tar(files):
    """The bytes of an archive of {name: content}, whose files everybody may run."""
    data = io.BytesIO()
    with tarfile.open(fileobj=data, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return data.getvalue()


def _digest(content):
    return hashlib.sha256(content).hexdigest()


def _image(name, settings, layers):
    """The path of an archive in the format of `docker save`. `settings` is the image's `config`."""
    digests = [_digest(layer) for layer in layers]
    files = {f"{digest}.tar": layer for digest, layer in zip(digests, layers)}
    config = json.dumps({
        "architecture": "amd64", "os": "linux", "config": settings,
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{each}" for each in digests]}}).encode()
    files[f"{_digest(config)}.json"] = config
    files["manifest.json"] = json.dumps([{
        "Config": f"{_digest(config)}.json", "RepoTags": [name],
        "Layers": [f"{digest}.tar" for digest in digests]}]).encode()
    return cached("archive", (name, config),
                  lambda folder: (folder / "image.tar").write_bytes(_tar(files))) / "image.tar"


def _built_archive():
    def build(path):
        if reason := containers.why_not():
            raise Skip(reason)
        do(sys.executable, containers.__file__, limit_s=2 * containers.BUILD_LIMIT_S,
           env={"QUORATE_IMAGE_ARCHIVE": str(path), "PYTHONPATH": str(ROOT / "tests" / "e2e")})

    if given := os.environ.get("QUORATE_IMAGE_ARCHIVE"):
        if not os.path.exists(given):
            build(os.path.abspath(given))
        return given
    # The built program's hash in the key makes a change of the sources rebuild the image.
    inputs = [ROOT / "Dockerfile"] + [pathlib.Path(QUORATE)] * ("QUORATE_BIN" not in os.environ)
    return cached("image", [_digest(path.read_bytes()) for path in inputs],
                  lambda folder: build(folder / "built.tar")) / "built.tar"


def _program_layer(layers):
    """QUORATE_BIN, and those of its libraries that the layers lack."""
    present = {os.path.basename(name) for layer in layers
               for name in tarfile.open(fileobj=io.BytesIO(layer)).getnames()}
    files = {f"usr/lib/{name}": path for name, path in
             re.findall(r"(\S+) => (/\S+)", do("ldd", QUORATE)) if name not in present}
    files["usr/local/bin/quorate"] = QUORATE
    return _tar({name: pathlib.Path(path).read_bytes() for name, path in files.items()})


def pause_image(name, busybox):
    """What holds a pod's namespaces. `busybox` is the path of a static one."""
    return _image(name, {"Entrypoint": ["/busybox", "sleep", "inf"]},
                  [_tar({"busybox": busybox.read_bytes()})])


def quorate_image(name):
    with tarfile.open(_built_archive()) as archive:
        (entry,) = [each for each in json.load(archive.extractfile("manifest.json"))
                    if f"{containers.IMAGE}:latest" in each["RepoTags"]]
        settings = json.load(archive.extractfile(entry["Config"]))["config"]
        layers = [archive.extractfile(layer).read() for layer in entry["Layers"]]
    if "QUORATE_BIN" in os.environ:
        layers.append(_program_layer(layers))
    return _image(name, settings, layers)
