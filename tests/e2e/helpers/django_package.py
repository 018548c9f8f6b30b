"""A Python with Django 4 or newer, which has RedisCache. Debian 12 has 3.2, so it is installed into
build/django from conda-forge where micromamba is there."""
import shutil

import e2e_path  # noqa: F401
from harness import ROOT, Skip, note, run

PYTHON = "/usr/bin/python3"


def python():
    if run([PYTHON, "-c", "import django.core.cache.backends.redis"])[0] == 0:
        return PYTHON
    prefix = ROOT / "build" / "django"
    if not (prefix / "bin" / "django-admin").exists():
        if shutil.which("micromamba") is None:
            raise Skip("needs Django 4 or newer, or micromamba to install it")
        code, _, err = run(["micromamba", "create", "-q", "-y", "-p", prefix, "-c", "conda-forge",
                            "django=5.2", "redis-py"], limit_s=200)
        if code != 0:
            raise Skip(f"micromamba could not install Django: {err[-200:]!r}")
    return prefix / "bin" / "python"


if __name__ == "__main__":
    try:
        python()
    except Skip as why:
        note(why)  # The test that needs it reports the skip.
