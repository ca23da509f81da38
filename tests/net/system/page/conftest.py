import pytest
from confmand.conftest import c  # noqa: F401


@pytest.fixture(scope="module")
def browser(module_directory):
    from .browser import Browser  # Only these tests need Selenium.

    opened = Browser(module_directory)
    yield opened
    opened.driver.quit()


@pytest.fixture
def b(request, browser):
    """Chromium logs each request that fails. The mark `logs` names those that a test causes."""
    failed_before = request.session.testsfailed
    yield browser
    if request.session.testsfailed > failed_before:
        browser.screenshot("failed-" + request.node.name)
    browser.driver.get("about:blank")
    expected = request.node.get_closest_marker("logs")
    assert not [line for line in browser.console() if not expected or expected.args[0] not in line]
