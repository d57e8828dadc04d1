"""Chromium without a window, driven through its DevTools protocol on a pipe.

A tab is used as by a person without a mouse: a control is found by its role and name in the accessibility tree, gets the focus, and
then gets keys. CHROMIUM names the program. With STEAD_PICTURES, Tab.check saves screenshots in that directory.
"""
import base64
import json
import os
import pathlib
import select
import shutil
import subprocess
import time

import pytest

from harness.process import scratch_dir

CHROMIUM = shutil.which(os.environ.get("CHROMIUM", "chromium"))
needs_chromium = pytest.mark.skipif(not CHROMIUM, reason="chromium is not installed")

WAIT_S = 90
WIDE, NARROW = 1200, 375
# It resolves no name, and so reaches only addresses that a test gives.
FLAGS = ["--headless", "--remote-debugging-pipe", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-extensions", "--disable-dev-shm-usage", "--no-proxy-server",
         "--password-store=basic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--lang=en-US"]
CONTROLS = ("button", "link", "textbox", "searchbox", "combobox", "checkbox", "progressbar", "dialog")
KEY_CODES = {"Enter": 13, "Escape": 27, "Tab": 9, "Backspace": 8, " ": 32}


class ProtocolError(Exception):
    """Mostly that the document was replaced while it was asked."""


class Browser:
    """enter: the words before its command, to run it in another network."""

    def __init__(self, enter=()):
        self.dir = scratch_dir("browser")
        (their_input, self.output), (self.input, their_output) = os.pipe(), os.pipe()
        sandbox = ["--no-sandbox"] if os.geteuid() == 0 else []  # It does not start as root otherwise.
        with open(self.dir / "log", "wb") as log:
            self.process = subprocess.Popen(["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", *enter, CHROMIUM, *FLAGS, *sandbox,
                                             f"--user-data-dir={self.dir}/profile"], stdin=their_input, stdout=their_output, stderr=log,
                                            env={"PATH": os.environ["PATH"], "HOME": str(self.dir), "TMPDIR": str(self.dir)})
        os.close(their_input)
        os.close(their_output)
        self.last_id, self.unread, self.tabs = 0, b"", {}

    def _post(self, method, params, session):
        self.last_id += 1
        message = {"id": self.last_id, "method": method, "params": params, **({"sessionId": session} if session else {})}
        os.write(self.output, json.dumps(message).encode() + b"\0")
        return self.last_id

    def _next(self):
        while b"\0" not in self.unread:
            piece = select.select([self.input], [], [], WAIT_S)[0] and os.read(self.input, 1 << 20)
            assert piece, "the browser does not respond:\n" + (self.dir / "log").read_text()[-2000:]
            self.unread += piece
        message, _, self.unread = self.unread.partition(b"\0")
        return json.loads(message)

    def call(self, method, session=None, **params):
        wanted = self._post(method, params, session)
        while (message := self._next()).get("id") != wanted:
            if "method" in message and (tab := self.tabs.get(message.get("sessionId"))):
                tab.notice(message["method"], message["params"])
                if message["method"] == "Page.javascriptDialogOpening":
                    self._post("Page.handleJavaScriptDialog", {"accept": tab.accepts_questions}, tab.session)
        if "error" in message:
            raise ProtocolError(f"{method}: {message['error']}")
        return message["result"]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._post("Browser.close", {}, None)
        try:
            self.process.wait(WAIT_S)
        finally:
            self.process.kill()
            os.close(self.input)
            os.close(self.output)
            shutil.rmtree(self.dir, ignore_errors=True)


class Tab:
    """It has cookies and storage of its own, unless it is opened beside another. At its end, no script may have failed."""

    def __init__(self, browser, beside=None):
        self.browser, self.faults, self.questions, self.accepts_questions, self.beside = browser, [], [], False, beside
        self.context = beside.context if beside else browser.call("Target.createBrowserContext")["browserContextId"]
        self.target = browser.call("Target.createTarget", url="about:blank", browserContextId=self.context)["targetId"]
        self.session = browser.call("Target.attachToTarget", targetId=self.target, flatten=True)["sessionId"]
        browser.tabs[self.session] = self
        for domain in "Page", "Runtime", "Log", "Accessibility":
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.screen(WIDE)

    def call(self, method, **params):
        return self.browser.call(method, self.session, **params)

    def notice(self, event, params):
        if event == "Runtime.exceptionThrown":
            self.faults.append(params["exceptionDetails"])
        elif event == "Log.entryAdded" and params["entry"]["source"] == "security":
            self.faults.append(params["entry"]["text"])
        elif event == "Page.javascriptDialogOpening":
            self.questions.append(params["message"])

    def screen(self, width, scheme="light"):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=720, deviceScaleFactor=1, mobile=False)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def js(self, expression):
        done = self.call("Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True)
        assert "exceptionDetails" not in done, done
        return done["result"].get("value")

    @property
    def text(self):
        return self.js("document.body?.innerText ?? ''")

    @property
    def address(self):
        return self.js("location.pathname + location.search")

    def until(self, what, probe):
        deadline = time.monotonic() + WAIT_S
        while True:
            try:
                if not self.js("document.querySelector('[aria-busy]') !== null") and (found := probe()):
                    return found
            except ProtocolError:
                pass
            assert not self.faults, self.faults
            assert time.monotonic() < deadline, f"no {what} at {self.address}:\n{self.text}"
            time.sleep(0.03)

    def open(self, url):
        self.js("window.replaced = true")
        self.call("Page.navigate", url=url)
        self.until("page", lambda: self.js("!window.replaced && document.readyState === 'complete'"))
        return self

    def shows(self, *texts):
        self.until(texts, lambda: all(text in self.text for text in texts))
        return self

    def _tree(self):
        return [node for node in self.call("Accessibility.getFullAXTree")["nodes"] if not node["ignored"]]

    def _focus(self, roles, name, index):
        def found():
            nodes = [node for node in self._tree() if node["role"]["value"] in roles and node["name"]["value"] == name]
            nodes = nodes[index:]
            return nodes and self.call("DOM.focus", backendNodeId=nodes[0]["backendDOMNodeId"]) == {}
        self.until(f"{roles[0]} {name!r}", found)

    def key(self, name):
        for kind in "keyDown", "keyUp":
            self.call("Input.dispatchKeyEvent", type=kind, key=name, windowsVirtualKeyCode=KEY_CODES[name], text="\r" if name == "Enter" else "")
        return self

    def press(self, name, index=0):
        """A button, a link, or what unfolds a part."""
        self._focus(("button", "link", "DisclosureTriangle"), name, index)
        return self.key("Enter")

    def confirm(self, name):
        """Presses a button, and then the one in the dialog that it opens."""
        self.press(name).until("dialog", lambda: self.js("document.querySelector('dialog:modal') !== null"))
        return self.key("Tab").key("Enter")

    def type(self, name, text, index=0):
        """Replaces what the field has."""
        self._focus(("textbox", "searchbox"), name, index)
        self.js("document.activeElement.select()")
        self.call("Input.insertText", text=text)
        return self

    def tick(self, name):
        self._focus(("checkbox",), name, 0)
        return self.key(" ")

    def choose(self, name, value):
        self._focus(("combobox",), name, 0)
        self.js(f"document.activeElement.value = {json.dumps(value)}; document.activeElement.dispatchEvent(new Event('change'))")
        return self

    def picture(self, path):
        self.js("document.getElementById('toast').replaceChildren()")
        height = self.js("Math.min(document.documentElement.scrollHeight, 1600)")
        clip = dict(x=0, y=0, width=self.js("innerWidth"), height=height, scale=1)
        pathlib.Path(path).write_bytes(base64.b64decode(self.call("Page.captureScreenshot", clip=clip, captureBeyondViewport=True)["data"]))

    def check(self, name):
        """Every control has a name, the focus is somewhere, and the page fits a telephone."""
        assert [node for node in self._tree() if node["role"]["value"] in CONTROLS and not node["name"]["value"]] == []
        assert self.js("document.activeElement !== document.body && document.querySelectorAll('h1').length === 1"), name
        for width, scheme in (NARROW, "dark"), (WIDE, "light"):
            self.screen(width, scheme)
            if directory := os.environ.get("STEAD_PICTURES"):
                self.picture(f"{directory}/{name}-{width}.png")
            assert self.js("document.documentElement.scrollWidth <= innerWidth"), name
        return self

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.beside:
            self.browser.call("Target.closeTarget", targetId=self.target)
        else:
            self.browser.call("Target.disposeBrowserContext", browserContextId=self.context)
        assert not self.faults, self.faults
