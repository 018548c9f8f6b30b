"""Chromium on the web console: runs the steps of console/tests, which are TypeScript."""
import atexit
import json
import os
import subprocess

from harness import ROOT, Skip, expect, need, new_directory, run

CONSOLE = ROOT / "console"
MODULES = CONSOLE / "node_modules"


class Browser:
    """One browser with one page. `browser.look(text=...)` runs the step `look`; a step fails if the
    page logs an error. With `faults` set, requests that fail are no error."""

    def __init__(self, flags=()):
        path = need("chromium")
        if not (MODULES / "playwright-core").exists():
            raise Skip("the npm packages are missing: run scripts/console.sh install dev")
        script = new_directory() / "driver.cjs"
        code, _, err = run([MODULES / ".bin" / "esbuild", CONSOLE / "tests" / "driver.ts",
                            "--bundle", "--platform=node", "--packages=external",
                            "--sourcemap=inline", f"--outfile={script}"])
        expect(code == 0, err)
        self.faults = False
        self.child = subprocess.Popen([need("node"), "--enable-source-maps", script], text=True,
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                      env={**os.environ, "NODE_PATH": str(MODULES)})
        atexit.register(self.close)
        self.launch(path=path, flags=list(flags))

    def step(self, name, argument):
        """The answer as it is: `result`, `failure` and `errors`."""
        request = {"name": name, "argument": argument, "faults": self.faults}
        print(json.dumps(request), file=self.child.stdin, flush=True)
        line = self.child.stdout.readline()
        expect(line, "the driver has ended")
        return json.loads(line)

    def __getattr__(self, name):
        first, *rest = name.split("_")

        def run_step(argument=None, **fields):
            answer = self.step(first + "".join(map(str.title, rest)), fields or argument)
            expect("failure" not in answer, lambda: f"{answer['failure']}\n{answer['errors']}")
            expect(not answer["errors"], f"the page logged: {answer['errors']}")
            return answer.get("result")
        return run_step

    def picture(self, name, whole=False):
        """Saves the page in both themes, if QUORATE_SCREENSHOTS names a directory."""
        directory = os.environ.get("QUORATE_SCREENSHOTS")
        for theme in ("dark", "light") if directory else ():
            self.screenshot(path=f"{directory}/{name}-{theme}.png", dark=theme == "dark",
                            whole=whole)

    def close(self):
        """The driver closes Chromium at the end of its input."""
        self.child.stdin.close()
        try:
            self.child.wait(20)
        except subprocess.TimeoutExpired:
            self.child.terminate()
