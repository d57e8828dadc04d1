"""A relay that makes a server look overloaded: it accepts each connection at once, and passes the first response on late."""
import time

from harness.vault_nodes import Relay

DELAY_S = 3  # This is more than the two seconds that stead's programs allow for connecting.


class SlowStart(Relay):
    def _carry(self, source, target, passes):
        if passes is self.responses:
            time.sleep(DELAY_S)
        Relay._carry(source, target, passes)

    @property
    def target(self):
        return self.url.removeprefix("http://")
