"""Holds answers of an HTTP interface against its OpenAPI file, and remembers which were seen."""
import json
import re
from urllib.parse import unquote

from harness import ROOT, equal, expect

TYPES = {"object": dict, "array": list, "string": str, "integer": int, "boolean": bool}


class Api:
    """A file of docs/reference/openapi."""

    def __init__(self, name):
        self.document = json.loads((ROOT / f"docs/reference/openapi/{name}.json").read_text())
        self.seen = set()  # (path of the file, method, status)

    def documented(self):
        """What a test of healthy and of faulty nodes has to see."""
        return {(path, method, status)
                for path, item in self.document["paths"].items()
                for method, operation in item.items() if method != "parameters"
                for status, response in operation["responses"].items()
                if "x-rare" not in self._resolve(response)}

    def _resolve(self, part):
        if "$ref" not in part:
            return part
        found = self.document
        for word in part["$ref"].removeprefix("#/").split("/"):
            found = found[unquote(word).replace("~1", "/")]
        return found

    def _find(self, method, path):
        method = "get" if method == "head" else method
        for template, item in self.document["paths"].items():
            # A key is all that follows; what else is named has no slash in it.
            pattern = re.sub(r"{\w+}", "[^/]+", template.replace("{key}", ".+"))
            if method in item and re.fullmatch(pattern, path):
                return template, method, item[method]["responses"]
        return None, None, None

    def hold(self, method, path, status, headers, body):
        """Returns the body: JSON as its value. What the file does not know must be refused."""
        template, name, responses = self._find(method.lower(), path)
        if template is None:
            equal(headers["Content-Type"], "application/json", path)
            expect(status in (403, 404, 405), f"{method} {path}: {status}")
            return json.loads(body)
        where = f"{method} {path}: {status}"
        expect(str(status) in responses, f"{where} {body[:500]} is not in the file")
        self.seen.add((template, name, str(status)))
        response = self._resolve(responses[str(status)])
        self._hold_headers(response, headers, where)
        kind = headers.get("Content-Type")
        content = response.get("content", {None: None})
        expect(kind in content, f"{where}: {kind} is none of {list(content)}")
        if kind is None or method == "HEAD":
            equal(body, b"", where)
            return None
        if kind not in ("application/json", "application/x-ndjson"):
            return body
        is_lines = kind == "application/x-ndjson"
        values = [json.loads(text) for text in (body.splitlines() if is_lines else [body])]
        for value in values:
            why = self._mismatch(content[kind]["schema"], value)
            expect(why is None, f"{where} {value}: {why}")
        return values if is_lines else values[0]

    def _hold_headers(self, response, headers, where):
        for name, header in response.get("headers", {}).items():
            schema = self._resolve(header)["schema"]
            why = self._mismatch(schema, headers[name], name) if name in headers else None
            expect(why is None, f"{where}: {why}")

    def _mismatch(self, schema, value, where="it"):
        """What is wrong with a value; None when nothing is. Knows what our files use."""
        schema = self._resolve(schema)
        if value is None and schema.get("nullable"):
            return None
        if "allOf" in schema:
            reasons = [self._mismatch(each, value, where) for each in schema["allOf"]]
            return next(filter(None, reasons), None)
        if "oneOf" in schema:
            reasons = [self._mismatch(each, value, where) for each in schema["oneOf"]]
            return None if None in reasons else "; ".join(reasons)
        kind = schema.get("type")
        if kind and (not isinstance(value, TYPES[kind])
                     or (isinstance(value, bool) and kind != "boolean")):
            return f"{where} is no {kind}"
        if "enum" in schema and value not in schema["enum"]:
            return f"{where} is none of {schema['enum']}"
        if "pattern" in schema and not re.search(schema["pattern"], value, re.S):
            return f"{where} is not like {schema['pattern']}"
        parts = []
        if kind == "object":
            members = schema.get("properties", {})
            missing = set(schema.get("required", ())) - set(value)
            more = set(value) - set(members) if members else set()
            if missing or more:
                return f"{where} lacks {sorted(missing)} and has {sorted(more)}"
            parts = [(members[name], value[name], name) for name in value if name in members]
        elif kind == "array":
            parts = [(schema["items"], item, f"{where}[]") for item in value]
        return next(filter(None, (self._mismatch(*part) for part in parts)), None)
