"""Chromium with the page in it. Input is key presses alone; scripts only look."""
import os
import shutil

from selenium import webdriver
from selenium.common.exceptions import StaleElementReferenceException
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.action_chains import ActionChains
from selenium.webdriver.common.keys import Keys

from harness import require, until

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update", "--disable-dev-shm-usage",
         "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]


def on_path(name):
    path = shutil.which(name)
    require(path, name, "is not in PATH")
    return path


class Browser:
    def __init__(self, directory):
        options = webdriver.ChromeOptions()
        options.binary_location = on_path("chromium")
        for flag in FLAGS + [f"--user-data-dir={directory}/chromium"]:
            options.add_argument(flag)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")  # Chromium doesn't start as root without it
        options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
        # With the driver's path given, Selenium looks for none to download.
        self.driver = webdriver.Chrome(service=Service(on_path("chromedriver")), options=options)
        self.look = self.driver.execute_script
        self.resize(1400, 900)

    def resize(self, width, height):
        screen = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", screen)

    def prefer(self, scheme):
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia",
                                    {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def open(self, port, fragment=""):
        if self.driver.current_url != "about:blank":  # a new fragment alone would load nothing
            self.driver.get("about:blank")
        self.driver.get(f"http://127.0.0.1:{port}/{fragment}")
        self.sees("#feed-state", "Live")

    def screenshot(self, name):
        if folder := os.environ.get("PAGE_SCREENSHOTS"):
            self.driver.save_screenshot(os.path.join(folder, name + ".png"))

    def console(self):
        """Warnings and errors since the last call."""
        return [entry["message"] for entry in self.driver.get_log("browser")
                if entry["level"] in ("WARNING", "SEVERE")]

    def press(self, *keys):
        ActionChains(self.driver).send_keys(*keys).perform()

    def tab_to(self, selector, backwards=False):
        for _ in range(25):
            if self.focus_is(selector):
                return
            if backwards:
                chain = ActionChains(self.driver)
                chain.key_down(Keys.SHIFT).send_keys(Keys.TAB).key_up(Keys.SHIFT).perform()
            else:
                self.press(Keys.TAB)
        require(False, "Tab doesn't reach", selector)

    def go_to(self, text):
        self.press("/", text, Keys.ENTER)

    def focus_is(self, selector):
        return self.look("return document.activeElement.matches(arguments[0])", selector)

    def focused(self):
        """The name that a screen reader says for what has the focus."""
        try:
            return self.driver.switch_to.active_element.accessible_name
        except StaleElementReferenceException:  # the page has just removed it
            return None

    def texts(self, selector):
        """Of those that are displayed."""
        return self.look("return [...document.querySelectorAll(arguments[0])]"
                         ".filter(e => e.checkVisibility()).map(e => e.textContent)", selector)

    def until(self, observe, good, what):
        until(observe, lambda seen: require(good(seen), f"{what}, but there is {str(seen)[:600]}"), 20)

    def sees(self, selector, part):
        self.until(lambda: self.texts(selector), lambda texts: any(part in text for text in texts),
                   f"{selector} should have {part!r}")

    def lists(self, selector, wanted):
        self.until(lambda: self.texts(selector), lambda texts: texts == wanted,
                   f"{selector} should be {str(wanted)[:600]}")

    def stands_on(self, name):
        self.until(self.focused, lambda seen: seen == name, f"the focus should be on {name!r}")
