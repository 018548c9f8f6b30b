"""As all_masters.js, for redis-py."""
import json
import sys

from redis.cluster import RedisCluster

settings = json.loads(sys.argv[1])
if "ca" in settings:
    settings.update(ssl=True, ssl_ca_certs=settings.pop("ca"))
client = RedisCluster(host="127.0.0.1", decode_responses=True, **settings)
print("RESULT", json.dumps({"redis-py": {
    "size": client.dbsize(target_nodes=RedisCluster.PRIMARIES),
    "keys": client.keys(target_nodes=RedisCluster.PRIMARIES),
    "scanned": list(client.scan_iter())}}))
