"""A client of the API server that control_plane.py starts."""
import http.client
import json
import pathlib
import ssl
import threading
import time

LIMIT_S = 400
IDLE_S = 30  # The server closes idle connections after 90 s.
GROUPS = {"jobs": "/apis/batch/v1", "statefulsets": "/apis/apps/v1", "deployments": "/apis/apps/v1"}


class Refused(OSError):
    def __init__(self, status, text):
        super().__init__(f"{status} {text}")
        self.status = status


class Api:
    """Reads the server, the login and the namespace from a kubeconfig in JSON."""

    def __init__(self, path):
        config = json.loads(pathlib.Path(path).read_text())
        cluster = config["clusters"][0]["cluster"]
        self.server = cluster["server"].removeprefix("https://")
        self.token = config["users"][0]["user"]["token"]
        self.namespace = config["contexts"][0]["context"]["namespace"]
        self.context = ssl.create_default_context(cafile=cluster["certificate-authority"])
        self.idle = []  # Connections, kept because handshakes would cost more than the requests.
        self.lock = threading.Lock()

    def connect(self, limit_s):
        return http.client.HTTPSConnection(self.server, timeout=limit_s, context=self.context)

    def ask(self, connection, method, path, body=None):
        kind = "strategic-merge-patch+json" if method == "PATCH" else "json"
        connection.request(method, path, body and json.dumps(body), {
            "Authorization": f"Bearer {self.token}", "Content-Type": f"application/{kind}"})
        return connection.getresponse()

    def take_connection(self):
        with self.lock:
            while self.idle:
                connection, since = self.idle.pop()
                if time.monotonic() - since < IDLE_S:
                    return connection
                connection.close()
        return self.connect(LIMIT_S)

    def call(self, method, path, body=None):
        """A relative path, such as jobs/NAME, is in the namespace."""
        if not path.startswith("/"):
            path = f"{GROUPS.get(path.split('/')[0], '/api/v1')}/namespaces/{self.namespace}/{path}"
        connection = self.take_connection()
        answer = self.ask(connection, method, path, body)
        content = answer.read()
        with self.lock:
            self.idle.append((connection, time.monotonic()))
        if answer.status >= 300:
            raise Refused(answer.status, f"{method} {path}: {content}")
        return json.loads(content) if "json" in answer.headers["Content-Type"] else content

    def find(self, path, method="GET", body=None):
        """As call, but None if there is no such object."""
        try:
            return self.call(method, path, body)
        except Refused as error:
            if error.status != 404:
                raise
            return None

    def watch(self, path):
        """Yields (type, object) for the objects that exist, and then for each change."""
        stream = self.ask(self.connect(None), "GET", f"{path}?watch=true&timeoutSeconds=86400")
        for event in map(json.loads, stream):
            yield event["type"], event["object"]


def is_rolled_out(workload):
    """Whether all pods of a StatefulSet or Deployment are up to date and ready."""
    status, wanted = workload["status"], workload["spec"]["replicas"]
    return (status.get("observedGeneration", 0) >= workload["metadata"]["generation"] and all(
        status.get(key) == wanted for key in ("replicas", "readyReplicas", "updatedReplicas")))
