"""A fleet with Kubernetes that has load and no fault. No request may fail, and no service may restart."""
import collections
import concurrent.futures
import http.client
import socket
import time

from harness import shop
from harness.node import enter_network
from harness.year import rules
from harness.year.client import ERRORS, TIMEOUT_S, require, tls_context
from harness.year.judge import RECOVER_S, last_words, say
from harness.year.kubernetes import ShopEvents

PAGE_PAUSE_S, CHURN_PAUSE_S = 0.2, 30
# Each round has new names, so whatever a program keeps of an object adds up. The Job succeeds once its pod has fetched the page.
CHURN = """cat >/root/churn.yaml <<END
apiVersion: v1
kind: Service
metadata: {{name: {name}}}
spec: {{selector: {{app: shop}}, ports: [{{port: 80}}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {{name: {name}}}
spec:
  rules:
  - host: {name}.example.com
    http: {{paths: [{{path: /, pathType: Prefix, backend: {{service: {{name: {name}, port: {{number: 80}}}}}}}}]}}
---
apiVersion: batch/v1
kind: Job
metadata: {{name: {name}}}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      containers:
      - name: fetch
        image: {image}
        command: [sh, -c, 'until wget -qO- --header "Host: {name}.example.com" http://{address}/; do sleep 1; done']
END
trap 'stead kubectl delete -f /root/churn.yaml' EXIT
stead kubectl create -f /root/churn.yaml
stead kubectl wait --for condition=complete --timeout {patience_s}s job/{name}"""


class SteadyEvents(ShopEvents):
    counted: collections.Counter[tuple[rules.Path, str]] | None = None  # These results have been judged, or came before the load.

    def count(self, path: rules.Path, error: str) -> None:
        with self.judge.client.lock:
            self.judge.timeline.counts[path, error] += 1

    def counts(self) -> collections.Counter[tuple[rules.Path, str]]:
        with self.judge.client.lock:
            return self.judge.timeline.counts.copy()

    def fetch_pages(self, server: str, end: float) -> None:
        """It connects again only after an error, or if the server has announced the end of the connection."""
        enter_network(self.judge.client.network)
        context, connection = tls_context(self.world.site_certificate, ""), http.client.HTTPConnection(shop.NAME)
        while time.monotonic() < end:
            error = ""
            try:
                if not connection.sock:
                    stream = socket.create_connection((self.judge.client.addresses[server], 443), TIMEOUT_S)
                    connection.sock = context.wrap_socket(stream, server_hostname=shop.NAME)
                connection.request("GET", "/")
                response = connection.getresponse()
                require((response.status, response.read().decode()) == (200, shop.PAGE), f"status {response.status}")
            except ERRORS as failure:
                error = repr(failure)
                connection.close()
            self.count(("lasting-page", server), error)
            time.sleep(PAGE_PAUSE_S)
        connection.close()

    def churn(self, end: float) -> None:
        while (began := time.monotonic()) < end:
            name = f"churn-{next(self.judge.client.numbers)}"
            done = self.first.attempt(CHURN.format(name=name, image=shop.image_names()["example.com/shop"], address=self.first.address,
                                                   patience_s=RECOVER_S))
            self.count(("churn", self.first.name), last_words(done) if done.returncode else "")
            time.sleep(max(0, min(began + CHURN_PAUSE_S, end) - time.monotonic()))

    def month(self) -> None:
        if self.counted is None:
            self.counted = self.counts()
        super().month()

    def steady(self) -> None:
        end = time.monotonic() + 60 * int(self.event.target)
        with concurrent.futures.ThreadPoolExecutor(len(self.world.servers) + 1) as pool:
            for work in [pool.submit(self.churn, end), *(pool.submit(self.fetch_pages, server, end) for server in self.world.servers)]:
                work.result()
        assert self.counted is not None
        new = self.counts() - self.counted
        self.counted += new
        say(f"    {new.total()} requests")
        if failed := rules.failed_requests(new):
            self.record.find("failed request", failed)
        if restarted := rules.restarted(self.samples[0], self.measure()):
            self.record.find("restart", f"systemd has restarted a service on {', '.join(restarted)}")
