"""A strict model of one S3 bucket in memory, with faults. s3_servers.MockS3 serves it."""
import base64
import collections
import email.utils
import hashlib
import hmac
import http.server
import re
import threading
import time
from urllib.parse import parse_qsl, quote, quote_plus, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

BUCKET = "backups"
REGION = "us-east-1"
ACCESS_KEY = "test-access-key"
SECRET_KEY = "test/secret+key:%41"
ROLE = "arn:aws:iam::123456789012:role/back+up"
PART_SIZE_MIN = 5 << 20

Object = collections.namedtuple("Object", "body etag metadata written")
Upload = collections.namedtuple("Upload", "key metadata parts")
Request = collections.namedtuple("Request", "operation key query headers body")
Answer = collections.namedtuple("Answer", "status body headers", defaults=(b"", {}))

# A fault is an Answer to send instead, a function to call first that may return a fault, or:
DROP = "close the connection before acting"
LOSE_ANSWER = "act, and close the connection"
CUT = "send half of the body"
STALL = "say nothing until the client gives up"


def authorization(method, target, headers, secret, region):
    """The Signature Version 4 header. It canonicalises the target, as a server does."""
    path, _, query = target.partition("?")
    pairs = sorted((quote(name, safe=""), quote(value, safe=""))
                   for name, value in parse_qsl(query, keep_blank_values=True))
    names = sorted(headers)
    canonical = [method, quote(unquote(path)), "&".join(map("=".join, pairs)),
                 *(f"{name}:{headers[name]}" for name in names), "", ";".join(names),
                 headers["x-amz-content-sha256"]]
    scope = f"{headers['x-amz-date'][:8]}/{region}/s3/aws4_request"
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope,
                      hashlib.sha256("\n".join(canonical).encode()).hexdigest()])
    key = f"AWS4{secret}".encode()
    for part in [*scope.split("/"), text]:
        key = hmac.digest(key, part.encode(), "sha256")
    return (f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, "
            f"SignedHeaders={';'.join(names)}, Signature={key.hex()}")


def element(name, *children, **fields):
    texts = [f"<{field}>{escape(str(text))}</{field}>" for field, text in fields.items()]
    return f"<{name}>{''.join([*children, *texts])}</{name}>"


def document(name, *children, **fields):
    return Answer(200, f'<?xml version="1.0"?>{element(name, *children, **fields)}'.encode())


def error(status, code, message="injected", **fields):
    return document("Error", Code=code, Message=message, **fields)._replace(status=status)


def sts_error(status, code, message="injected"):
    answer = document("ErrorResponse", element("Error", Code=code, Message=message))
    return answer._replace(status=status)


def etag_of(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


def metadata_of(request):
    return {name: text for name, text in request.headers.items() if name.startswith("x-amz-meta")}


def operation_of(method, key, query, headers):
    if not key and method == "POST":
        return "assume_role"
    if not key:
        return "list_uploads" if "uploads" in query else "list"
    if "uploadId" in query:
        return {"PUT": "part", "POST": "complete", "DELETE": "abort"}[method]
    if "uploads" in query:
        return "begin"
    return "copy" if "x-amz-copy-source" in headers else method.lower()


class Bucket:
    def __init__(self):
        self.objects = {}
        self.uploads = {}
        self.secret = SECRET_KEY
        self.session_token = None
        self.region = REGION
        self.page_size = 1000
        self.conditions = "honoured"  # Or "ignored", "refused", "unquoted" or "failing".
        self.web_token = None  # The one that the bucket's STS accepts.
        self.keeps_session = False
        self.session_s = 3600  # The lifetime that STS states.
        self.faults = {}  # By operation: a list with one fault, or None, for each coming request.
        self.fault_for = lambda request: None  # Asked when that list is empty.
        self.log = []  # The requests, without their bodies.
        self.connection_count = 0
        self.mutex = threading.RLock()

    def store(self, key, body, metadata=None, age_s=0):
        with self.mutex:
            self.objects[key] = Object(body, etag_of(body), metadata or {}, time.time() - age_s)

    def requests(self, operation):
        return [request for request in self.log if request.operation == operation]

    def next_fault(self, request):
        self.log.append(request._replace(body=None))
        planned = self.faults.get(request.operation)
        fault = planned.pop(0) if planned else self.fault_for(request)
        return fault() if callable(fault) else fault

    def refusal(self, method, target, request):
        headers = request.headers
        if request.operation == "assume_role":
            return error(400, "SignedRequest") if "authorization" in headers else None
        given = headers["authorization"]
        if f"/{self.region}/s3/" not in given:
            return error(400, "AuthorizationHeaderMalformed", Region=self.region)
        names = {"host", *re.search("SignedHeaders=([^,]*)", given)[1].split(";"),
                 *(name for name in headers if name.startswith("x-amz-"))}
        signed = {name: headers.get(name) for name in names}
        if given != authorization(method, target, signed, self.secret, self.region):
            return error(403, "SignatureDoesNotMatch")
        if headers.get("x-amz-security-token") != self.session_token:
            return error(400, "ExpiredToken", f"{headers.get('x-amz-security-token')} has expired")
        if headers["x-amz-content-sha256"] != hashlib.sha256(request.body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        if method == "PUT" and "content-md5" in headers and (
                base64.b64decode(headers["content-md5"]) != hashlib.md5(request.body).digest()):
            return error(400, "BadDigest")
        if "uploadId" in request.query and request.query["uploadId"] not in self.uploads:
            return error(404, "NoSuchUpload")
        return self.failed_condition(request)

    def failed_condition(self, request):
        wanted = request.headers.get("if-match")
        if self.conditions == "ignored" or not (wanted or "if-none-match" in request.headers):
            return None
        if self.conditions.startswith("refused"):
            return error(400 if self.conditions.endswith("400") else 501, "NotImplemented")
        if request.key not in self.objects:
            return error(404, "NoSuchKey") if wanted else None
        etag = self.objects[request.key].etag
        is_met = wanted == {"unquoted": etag.strip('"'), "failing": ""}.get(self.conditions, etag)
        return None if is_met else error(412, "PreconditionFailed")

    def on_assume_role(self, request):
        """Each session replaces the one before, unless `keeps_session` is set."""
        form = dict(parse_qsl(request.body.decode()))
        if (form["Action"], form["RoleArn"], form["WebIdentityToken"]) != (
                "AssumeRoleWithWebIdentity", ROLE, self.web_token):
            return sts_error(400, "InvalidIdentityToken", f"{form['WebIdentityToken']} is wrong")
        self.session_token = f"secret-token+/={0 if self.keeps_session else len(self.log)}"
        end = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(time.time() + self.session_s))
        credentials = element("Credentials", AccessKeyId=ACCESS_KEY, SecretAccessKey=self.secret,
                              SessionToken=self.session_token, Expiration=end)
        return document("AssumeRoleWithWebIdentityResponse",
                        element("AssumeRoleWithWebIdentityResult", credentials))

    def on_put(self, request):
        self.store(request.key, request.body, metadata_of(request))
        return Answer(200, headers={"ETag": self.objects[request.key].etag})

    def on_get(self, request):
        found = self.objects.get(request.key)
        if found is None:
            return error(404, "NoSuchKey")
        headers = {"ETag": found.etag, **found.metadata,
                   "Last-Modified": email.utils.formatdate(found.written, usegmt=True)}
        if "range" not in request.headers:
            return Answer(200, found.body, headers)
        first, last = map(int, request.headers["range"].removeprefix("bytes=").split("-"))
        body = found.body[first:last + 1]
        headers["Content-Range"] = f"bytes {first}-{first + len(body) - 1}/{len(found.body)}"
        return Answer(206, body, headers) if body else error(416, "InvalidRange")

    on_head = on_get

    def on_delete(self, request):
        self.objects.pop(request.key, None)
        return Answer(204)

    def on_copy(self, request):
        source = unquote(request.headers["x-amz-copy-source"]).removeprefix(f"/{BUCKET}/")
        if source not in self.objects:
            return error(404, "NoSuchKey")
        self.objects[request.key] = self.objects[source]
        return document("CopyObjectResult")

    def on_begin(self, request):
        upload_id = f"id+/={len(self.log)}"  # Some versions of libcurl sign a plus wrongly.
        self.uploads[upload_id] = Upload(request.key, metadata_of(request), {})
        return document("InitiateMultipartUploadResult", UploadId=upload_id)

    def on_part(self, request):
        self.uploads[request.query["uploadId"]].parts[request.query["partNumber"]] = request.body
        return Answer(200, headers={"ETag": etag_of(request.body)})

    def on_complete(self, request):
        upload = self.uploads.pop(request.query["uploadId"])
        listed = ElementTree.fromstring(request.body)
        parts = [upload.parts[item.findtext("{*}PartNumber")] for item in listed]
        if [item.findtext("{*}ETag") for item in listed] != list(map(etag_of, parts)):
            return error(400, "InvalidPart")
        if any(len(part) < PART_SIZE_MIN for part in parts[:-1]):
            return error(400, "EntityTooSmall")
        self.store(request.key, b"".join(parts), upload.metadata)
        return Answer(200, b" \n " + document("CompleteMultipartUploadResult").body)

    def on_abort(self, request):
        del self.uploads[request.query["uploadId"]]
        return Answer(204)

    def on_list(self, request):
        query = collections.defaultdict(str, request.query)
        prefix = query["prefix"]
        sizes = {}  # None for a folder.
        for key, found in self.objects.items():
            if key.startswith(prefix) and key > query["start-after"]:
                end = key.find("/", len(prefix)) + 1 if query["delimiter"] else 0
                sizes[key[:end] or key] = None if end else len(found.body)
        last = base64.b64decode(query["continuation-token"]).decode()
        names = sorted(name for name in sizes if name > last)
        page = names[:self.page_size]
        encode = quote_plus if query["encoding-type"] else str
        return document(
            "ListBucketResult",
            *(element("Contents", Key=encode(name), Size=sizes[name])
              for name in page if sizes[name] is not None),
            *(element("CommonPrefixes", Prefix=encode(name))
              for name in page if sizes[name] is None),
            IsTruncated=str(page != names).lower(), EncodingType=query["encoding-type"],
            NextContinuationToken=base64.b64encode(max(page, default="").encode()).decode())

    def on_list_uploads(self, request):
        query = collections.defaultdict(str, request.query)
        marker = (query["key-marker"], query["upload-id-marker"])
        found = sorted((upload.key, name) for name, upload in self.uploads.items()
                       if upload.key.startswith(query["prefix"]) and (upload.key, name) > marker)
        page = found[:self.page_size]
        last = max(page, default=marker)
        return document(
            "ListMultipartUploadsResult",
            *(element("Upload", Key=quote_plus(key), UploadId=name) for key, name in page),
            IsTruncated=str(page != found).lower(), EncodingType="url",
            NextKeyMarker=quote_plus(last[0]), NextUploadIdMarker=last[1])


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    timeout = 120

    def setup(self):
        super().setup()
        self.server.bucket.connection_count += 1

    def log_message(self, *ignored):
        pass

    def read_request(self):
        """The name of the bucket, and the request."""
        headers = {name.lower(): text for name, text in self.headers.items()}
        path, _, query = self.path.partition("?")
        query = dict(parse_qsl(query, keep_blank_values=True))
        if headers["host"].startswith(f"{BUCKET}."):
            path = f"/{BUCKET}{path}"
        name, _, key = unquote(path[1:]).partition("/")
        return name, Request(operation_of(self.command, key, query, headers), key, query, headers,
                             self.rfile.read(int(headers.get("content-length", 0))))

    def serve(self):
        bucket = self.server.bucket
        name, request = self.read_request()
        is_known = name == BUCKET or request.operation == "assume_role"
        fault = bucket.next_fault(request) if is_known else error(404, "NoSuchBucket")
        self.close_connection = isinstance(fault, str)
        if fault is STALL:
            self.rfile.read(1)
        if fault in (STALL, DROP):
            return
        with bucket.mutex:
            answer = fault if isinstance(fault, Answer) else (
                bucket.refusal(self.command, self.path, request)
                or getattr(bucket, f"on_{request.operation}")(request))
        if fault is LOSE_ANSWER:
            return
        self.send_response(answer.status)
        for header in {**answer.headers, "Content-Length": len(answer.body)}.items():
            self.send_header(*header)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer.body[:len(answer.body) // 2] if fault is CUT else answer.body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve
