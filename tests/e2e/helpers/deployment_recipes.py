"""The load balancer and Sentinel recipes, on the deployment guide's cluster with its TLS and users.

They run on the workstation. Of the packaged files only the nodes' addresses are replaced.
"""
import re

from harness import ROOT, Process, contains, equal, expect, new_directory, run, wait_until
from helpers.hosts import do

RECIPE_PACKAGES = ("haproxy", "nginx", "python3-redis")
NAME = "quorate.example"
SETTLE_S = 60
# The step of the load balancer guide, installed as the deployment guide renews certificates.
CERTIFICATES = f"""for host in db1 db2 db3; do
    quorate cert node $host {NAME} --dir certs --force
    ssh root@$host 'cat > /etc/quorate/node.key' < certs/$host.key
    ssh root@$host 'cat > /etc/quorate/node.crt' < certs/$host.crt
    ssh root@$host systemctl reload quorate
done
quorate cert node {NAME} --dir certs
mkdir -p /etc/quorate
cp trusted.crt /etc/quorate/ca.crt
cat certs/{NAME}.crt certs/{NAME}.key > /etc/quorate/balancer.pem
echo 127.0.0.1 {NAME} >> /etc/hosts
"""
NGINX = ("daemon off; master_process off; pid /run/nginx.pid; error_log stderr; events {} "
         "http { access_log off; include /etc/nginx-tls.conf; }")
REDIS_CLI = ('REDISCLI_AUTH="$(cat shop.password)" redis-cli --tls --cacert trusted.crt '
             f"-h {NAME} -p 6379 --user shop -n 1 get balanced")


class Recipes:
    def __init__(self, network, directory):
        self.network = network
        self.directory = directory

    def bash(self, line):
        return self.network.workstation.command("bash", "-c", f"cd {self.directory} && {line}")

    def install(self, name):
        text = (ROOT / "packaging" / name).read_text()
        self.network.workstation.write(f"/etc/{name}", re.sub(
            r"10\.0\.0\.(\d)", lambda match: self.network.addresses[f"db{match[1]}"], text))

    def status(self, options):
        return run(self.bash("curl --silent --max-time 10 --cacert trusted.crt --output /dev/null "
                             f"--write-out '%{{http_code}}' {options} "
                             f"https://{NAME}:8443/v1/shop/balanced"))[1]

    def check_proxy(self, name, arguments):
        def serves():
            expect(proxy.is_running(), proxy.stderr)
            put = f'--user "shop:$(cat shop.password)" -X PUT --data {name}'
            return all(self.status(put) in ("200", "201") for _ in range(3))

        proxy = Process(self.network.workstation.command(f"/usr/sbin/{name}", *arguments),
                        new_directory(), name)
        try:
            wait_until(serves, SETTLE_S, f"{name} passes writes on")
            equal(self.status(""), "401", "without a login")
            if name == "haproxy":
                wait_until(lambda: run(self.bash(REDIS_CLI))[1].strip() == name, SETTLE_S,
                           "haproxy passes Redis clients on")
        finally:
            proxy.kill()

    def check_sentinel(self):
        guide = (ROOT / "docs" / "guide" / "migrating.md").read_text()
        recipe = re.search(r"^```python\n(# redis-py\n.*?)^```", guide, re.M | re.S)[1]
        self.network.workstation.write("/run/recipe.py", (
            "from redis.sentinel import Sentinel\n"
            f"password = open('shop.password').read().strip()\n{recipe}"
            "redis.set('discovered', 'by sentinel')\nprint(redis.get('discovered'))\n"))
        contains(do(*self.bash("/usr/bin/python3 /run/recipe.py")), "by sentinel")

    def check(self, shell):
        self.check_sentinel()
        shell.follow(CERTIFICATES)
        self.install("haproxy-tls.cfg")
        self.check_proxy("haproxy", ["-db", "-f", "/etc/haproxy-tls.cfg"])
        self.install("nginx-tls.conf")
        self.network.workstation.write("/etc/nginx-main.conf", NGINX)
        self.check_proxy("nginx", ["-e", "stderr", "-c", "/etc/nginx-main.conf"])
