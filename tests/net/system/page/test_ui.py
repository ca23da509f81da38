"""`confman ui` serves the page for a cluster of the README's program."""

import json
import subprocess

import pytest
from harness import built, equal, eventually, require
from secured.teams import Team, uses

from .test_page import DOWN, UP, Keys, edit, looks_right, save, setting_row


def open_page(b, c):
    b.driver.get(c.serve("ui"))
    b.sees("#feed-state", "Live")
    require("token" not in b.driver.current_url, "the URL keeps the token")


def choose(b, key):
    b.look("location.hash = arguments[0]", key)
    b.lists("#key-title", [key])


@pytest.fixture
def shops(cluster):
    """Three readers and the members declare 15 settings."""
    c = cluster(kind=Team).start()
    c.environment["CONFMAN_ADDRESS"] = c.environment["CONFMAN_MEMBERS"]
    c.wait_healthy()
    for i, address in c.addresses.items():
        shop = (built(c.build, "confmand_test_shop"), address, f"web-{i}")
        c.launch(*shop, stdin=subprocess.PIPE, environment={"SHOP_MORE": "1"})
    eventually(lambda: c("fleet", "--json").json()["live"] == 6, "all report")
    eventually(lambda: c("settings", "/shop/pool", code=None).code == 0, "the catalog is stored")
    return c


@pytest.mark.logs("Failed to load resource")
def test_a_change_reaches_a_secured_cluster(cluster, b):
    c = cluster(kind=Team)
    c.use_secret(c.new_secret()).start().wait_healthy()
    open_page(b, c)
    b.sees("#verdict", "all members keep up")
    b.sees(setting_row(b, "/billing/workers"), "3 up to date")
    choose(b, "/billing/workers")
    edit(b, "0")
    b.sees("#edit-verdict", "billing")
    b.press(UP, UP)
    b.lists("#edit-verdict p", ["Valid."])
    save(b, "two are enough")
    uses(c.members[1], 2)
    b.driver.refresh()
    b.lists("#history td:last-child", ["ann two are enough"])
    b.look("localStorage.clear()")
    b.driver.refresh()
    b.sees("#verdict", "open the URL that `confman ui` printed")


def test_ten_thousand_settings_have_pages_and_controls(shops, b):
    flags = [{"key": f"/stores/{n:04}/open", "type": "bool", "default": "true"} for n in range(9985)]
    shops.file("stores.json", json.dumps({"confman_catalog": 1, "program": "stores", "settings": flags}))
    shops("settings", "add", "stores.json")
    shops.put("/stores/0084/open", "off")
    b.resize(1440, 1000)
    open_page(b, shops)
    b.lists("#settings-range", ["1 to 50 of 10,000"])
    on_screen = """const box = document.getElementById('settings-box').getBoundingClientRect();
        return [...document.querySelectorAll('#settings-rows tr')]
          .filter(row => row.getBoundingClientRect().bottom <= Math.min(box.bottom, innerHeight)).length"""
    require(b.look(on_screen) >= 15, "only", b.look(on_screen), "settings are on the screen")
    b.tab_to("#settings-next")
    b.press(Keys.ENTER)
    b.lists("#settings-range", ["51 to 100 of 10,000"])
    b.sees("#settings-rows tr:last-child td", "off")
    b.tab_to("#settings-filter", backwards=True)
    b.press("open 9984")
    b.lists("#settings-rows th", [flag := "/stores/9984/open"])

    for key, tag, keys, value in (
        (flag, "select", DOWN, "false"),
        ("/shop/log", "select", DOWN, "warning"),
        ("/shop/pool", "input[type=number][max='64']", UP, "9"),
        ("/shop/timeout", "input[list]", "2s", "2s"),
    ):
        choose(b, key)
        edit(b, keys)
        require(b.focus_is(tag), key, "has another control than", tag)
        save(b, "")
        b.sees("#key-done", "Saved")
        equal(shops.value(key), value)
    b.sees(setting_row(b, flag), "false")


def test_a_rollout_is_continued_and_promoted(shops, b):
    card = "#rollout-list > li:first-child "
    for key, value in {"timeout": "400ms", "pool": "12", "flags/gift-cards": "true"}.items():
        shops.put("/shop/" + key, value, "-m", "Launch")
    open_page(b, shops)
    choose(b, "/shop/pool")
    edit(b, "16")
    b.tab_to("#edit-now")
    b.press(DOWN, Keys.TAB, "1s", Keys.TAB, "1, pause, 2, pause, 100%")
    b.tab_to("#edit-value", backwards=True)
    save(b, "More connections for the sale")
    b.sees(card + ".outcome", "Paused in stage 2")
    b.resize(1440, 1000)
    b.screenshot("readme")
    looks_right(b, "paused")
    b.tab_to(card + ".continue", backwards=True)
    b.press(Keys.ENTER)
    b.sees(card + ".outcome", "Paused in stage 4")
    b.tab_to(card + ".promote")
    b.press(Keys.ENTER)
    b.driver.switch_to.alert.accept()
    b.sees(card + ".outcome", "Completed")
    equal(shops.value("/shop/pool"), "16")
