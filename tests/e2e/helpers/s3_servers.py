"""S3 servers on loopback, each with one empty bucket: real MinIO, and a mock that injects faults.

    with Minio() as s3:    # Skips the case where MinIO is not installed.
        run([QUORATE, "backup", s3.url("monday"), ...], env=s3.env)

Always pass `env`: it names the endpoint, and hides the AWS settings of whoever runs the tests.
"""
import hashlib
import http.server
import os
import ssl
import sys
import threading
import time
from urllib.parse import quote
from xml.etree import ElementTree

import harness
from helpers.s3_mock import ACCESS_KEY, BUCKET, REGION, SECRET_KEY, Bucket, Handler, authorization


class S3Server:
    def __init__(self, port, scheme="http"):
        self.port = port
        self.endpoint = f"{scheme}://127.0.0.1:{port}"
        self.env = {**{name: "" for name in os.environ if name.startswith("AWS_")},
                    "AWS_ENDPOINT_URL": self.endpoint, "AWS_ENDPOINT_URL_STS": self.endpoint,
                    "AWS_ACCESS_KEY_ID": ACCESS_KEY,
                    "AWS_SECRET_ACCESS_KEY": SECRET_KEY, "AWS_CONFIG_FILE": os.devnull,
                    "AWS_SHARED_CREDENTIALS_FILE": os.devnull, "no_proxy": "*"}

    def url(self, prefix=""):
        return f"s3://{BUCKET}/{prefix}"

    def request(self, method, key="", body=b"", query="", headers=None):
        """The body of a successful answer; ValueError otherwise."""
        target = f"/{BUCKET}/{quote(key)}" + (f"?{query}" if query else "")
        headers = {**(headers or {}), "host": f"127.0.0.1:{self.port}",
                   "x-amz-content-sha256": hashlib.sha256(body).hexdigest(),
                   "x-amz-date": time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())}
        headers["authorization"] = authorization(method, target, headers, SECRET_KEY, REGION)
        status, _, answer = harness.http_get(self.port, target, method, headers, body, 60)
        if status >= 300:
            raise ValueError(f"{method} {target}: {status} {answer}")
        return answer

    def sizes(self, prefix=""):
        """The size of each object, by its key."""
        found = {}
        while True:
            after = f"&start-after={quote(max(found))}" if found else ""
            page = ElementTree.fromstring(
                self.request("GET", query=f"list-type=2&prefix={quote(prefix)}{after}"))
            for item in page.findall("{*}Contents"):
                found[item.findtext("{*}Key")] = int(item.findtext("{*}Size"))
            if page.findtext("{*}IsTruncated") != "true":
                return found


class Minio(S3Server):
    """A `locked` bucket has versions, and Object Lock keeps each for a day."""

    def __init__(self, locked=False):
        self.locked = locked
        self.program = harness.need("minio")
        super().__init__(harness.free_base_port(1))
        self.directory = harness.new_directory()
        self.process = None

    def start(self):
        """Also after `process.kill()`, with the same objects."""
        self.process = harness.Process(
            [self.program, "server", "--quiet", "--address", f"127.0.0.1:{self.port}",
             self.directory / "data"], self.directory, "minio",
            env={"MINIO_ROOT_USER": ACCESS_KEY, "MINIO_ROOT_PASSWORD": SECRET_KEY,
                 "MINIO_UPDATE": "off", "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off",
                 "HOME": str(self.directory)})
        harness.wait_until(lambda: harness.http_get(self.port, "/minio/health/cluster")[0] == 200,
                           120, "MinIO is ready")

    def __enter__(self):
        self.start()
        headers = {"x-amz-bucket-object-lock-enabled": str(self.locked).lower()}
        harness.wait_until(lambda: self.request("PUT", headers=headers) is not None, 60,
                           "MinIO makes a bucket")
        if self.locked:
            rule = (b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>"
                    b"<DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention>"
                    b"</Rule></ObjectLockConfiguration>")
            self.request("PUT", body=rule, query="object-lock=")
        return self

    def versions(self):
        """The key of each of the first thousand versions, without delete markers."""
        page = ElementTree.fromstring(self.request("GET", query="versions="))
        return [item.findtext("{*}Key") for item in page.findall("{*}Version")]

    def __exit__(self, *ignored):
        self.process.kill()


class _Listener(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def handle_error(self, request, client_address):
        if not isinstance(sys.exc_info()[1], OSError):  # Tests kill their clients.
            super().handle_error(request, client_address)


class MockS3(S3Server, Bucket):
    """With `certificate`, a pair of files, it speaks TLS."""

    def __init__(self, certificate=None):
        Bucket.__init__(self)
        self.listener = _Listener(("127.0.0.1", 0), Handler)
        self.listener.bucket = self
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.listener.socket = context.wrap_socket(self.listener.socket, server_side=True)
        S3Server.__init__(self, self.listener.server_port, "https" if certificate else "http")

    def __enter__(self):
        threading.Thread(target=self.listener.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *ignored):
        self.listener.shutdown()
        self.listener.server_close()
