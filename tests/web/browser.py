"""browser.py: headless Chromium by the WebDriver protocol (https://www.w3.org/TR/webdriver2/), without any library."""
import base64, json, os, re, shutil, subprocess, tempfile, time, urllib.error, urllib.request

KEYS = {"tab": "\ue004", "enter": "\ue007", "escape": "\ue00c", "space": " "}


class Browser:
    def __init__(self, prefix=()):
        """prefix: a command that runs another, such as one that enters a network namespace; it must reach this host's loopback."""
        self.profile = tempfile.mkdtemp(prefix="violin-browser-")
        self.driver = subprocess.Popen([*prefix, "chromedriver", "--port=0"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                       stdin=subprocess.DEVNULL, text=True, start_new_session=True)
        for line in self.driver.stdout:
            if m := re.search(r"successfully on port (\d+)", line):
                break
        else:
            raise RuntimeError("chromedriver doesn't start")
        self.url = f"http://127.0.0.1:{m[1]}/session"
        flags = ["--headless=new", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking", "--disable-component-update",
                 "--disable-sync", f"--user-data-dir={self.profile}"] + ["--no-sandbox"] * (os.geteuid() == 0)
        made = self.call("POST", "", {"capabilities": {"alwaysMatch": {"goog:loggingPrefs": {"browser": "ALL"}, "goog:chromeOptions": {"args": flags}}}})
        self.url += "/" + made["sessionId"]

    def call(self, method, path, body=None):
        request = urllib.request.Request(self.url + path, json.dumps(body or {}).encode() if method == "POST" else None, {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as r:
                return json.load(r)["value"]
        except urllib.error.HTTPError as e:
            raise RuntimeError(json.load(e)["value"]["message"].splitlines()[0]) from None

    def open(self, url):
        self.call("POST", "/url", {"url": url})

    def new_window(self):
        """Opens one more, in which the commands act from now on. Returns its handle."""
        handle = self.call("POST", "/window/new", {"type": "window"})["handle"]
        self.switch(handle)
        return handle

    def switch(self, handle):
        self.call("POST", "/window", {"handle": handle})

    def click(self, selector):
        """With the mouse, so the element must be visible."""
        (element,) = self.call("POST", "/element", {"using": "css selector", "value": selector}).values()
        self.call("POST", f"/element/{element}/click")

    def text(self, selector):
        return self.run("return document.querySelector(arguments[0]).innerText", selector)

    def shows(self, selector, text, seconds=60):
        self.until("return document.querySelector(arguments[0])?.innerText.includes(arguments[1])", selector, text, seconds=seconds)

    def run(self, script, *arguments):
        """What the function's body returns."""
        return self.call("POST", "/execute/sync", {"script": script, "args": list(arguments)})

    def until(self, script, *arguments, seconds=30):
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            if found := self.run(script, *arguments):
                return found
            time.sleep(0.2)
        raise AssertionError(f"waited {seconds} s in vain for: {script} {arguments}\nThe page says: {self.run('return document.body.innerText')[:2000]}")

    def press(self, *keys):
        actions = [{"type": kind, "value": c} for k in keys for c in KEYS.get(k, k) for kind in ("keyDown", "keyUp")]
        self.call("POST", "/actions", {"actions": [{"type": "key", "id": "keyboard", "actions": actions}]})

    def devtools(self, command, **parameters):
        return self.call("POST", "/goog/cdp/execute", {"cmd": command, "params": parameters})

    def window(self, width, height, dark=False, scale=1):
        self.devtools("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=scale, mobile=width < 500)
        self.devtools("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def picture(self, path, whole=False):
        """Of the window, or the whole page; only its beginning if it is very long, which would take long."""
        if whole:
            self.run("scrollTo(0, 0)")  # else the page's head would be in the middle
        shot = self.devtools("Page.captureScreenshot", captureBeyondViewport=whole, **({"clip": {
            "x": 0, "y": 0, "scale": 1, **self.run("const e = document.documentElement; return {width: e.clientWidth, height: Math.min(e.scrollHeight, 5000)}")}} if whole else {}))
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "wb") as f:
            f.write(base64.b64decode(shot["data"]))

    def complaints(self):
        """What the browser's console has of errors, as of a violated content security policy."""
        return [e["message"] for e in self.call("POST", "/se/log", {"type": "browser"}) if e["level"] == "SEVERE"]

    def close(self):
        try:
            self.call("DELETE", "")
        except (RuntimeError, OSError):
            pass
        self.driver.terminate()
        self.driver.wait(20)
        shutil.rmtree(self.profile, ignore_errors=True)
