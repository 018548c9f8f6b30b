"""Pastes the shell blocks of a page in docs/systems into one bash, without pauses or retries.

A command with a comment must print that text, and any other must succeed. Needs tests/e2e on the
path.
"""
import re
import shlex

from harness import QUORATE, ROOT, contains, equal, expect, run


def commands(name, language):
    """The (command, comment) pairs of the page's blocks in that language."""
    text = (ROOT / "docs" / "systems" / f"{name}.md").read_text()
    script = "".join(re.findall(rf"^```{language}\n(.*?)^```", text, re.M | re.S))
    return [line.partition("  # ")[::2] for line in script.replace("\\\n", "").splitlines()]


def session_of(name):
    """The page's pairs before and after the command that starts the cluster."""
    pairs = commands(name, "sh")
    start = [command.strip() for command, _ in pairs].index(f"make run PROFILE={name}")
    return pairs[:start], pairs[start + 1:]


def paste(pairs, directory):
    paste_into(lambda script: run(["bash", "-c", script], 240, cwd=directory)[1], pairs)


def paste_into(shell, pairs):
    """`shell` runs a script, and returns its output."""
    expect(any(comment for _, comment in pairs), "no command has an expected output")
    script = "exec 2>&1\n" + "".join(f'{command}\necho "<exit $?>"\n' for command, _ in pairs)
    script = re.sub(r"(?<=\s)build/release/quorate", shlex.quote(QUORATE), script)
    parts = re.split(r"<exit (\d+)>\n", shell(script))
    equal(len(parts) // 2, len(pairs), f"commands that ran; then: {parts[-1]}")
    previous = ""  # curl exits with 0 after an HTTP error, which then shows in the next command.
    for (command, comment), output, code in zip(pairs, parts[::2], parts[1::2]):
        if comment:
            contains(output, comment, f"{command}, after {previous[-300:]!r}")
        else:
            equal(code, "0", f"{command}: {output}")
        previous = output
