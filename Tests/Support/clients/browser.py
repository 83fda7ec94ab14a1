"""Debian's Chromium, driven by Playwright, and the parts of the web console that tests read and operate."""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import quote

from playwright.sync_api import Browser, ConsoleMessage, Locator, expect, sync_playwright

# The full browser builds its toolbar for every context, also when it is headless.
CHROMIUM = "/usr/bin/chromium-headless-shell"
# Generous, because the browser shares two cores with the brokers.
TIMEOUT_SECONDS = 30
FLAGS = ["--disable-background-networking", "--disable-component-update", "--no-proxy-server", "--disable-gpu"]
REPORT_VIOLATIONS = "addEventListener('securitypolicyviolation', e => console.error('CSP: ' + e.violatedDirective))"
READ_ROWS = """tables => tables.flatMap(table => {
    const titles = [...table.tHead.rows[0].cells].map(cell => cell.textContent);
    return [...table.rows].slice(1).filter(row => row.cells.length === titles.length)
        .map(row => Object.fromEntries(titles.map((title, index) => [title, row.cells[index].textContent.trim()])));
})"""

Row = dict[str, str]


@contextmanager
def chromium() -> Iterator[Browser]:
    expect.set_options(timeout=1000 * TIMEOUT_SECONDS)
    with sync_playwright() as playwright, playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS) as browser:
        yield browser


def segment(name: str) -> str:
    """A name as a part of a route."""
    return quote(name, safe="")


class Console:
    """One tab with its own storage. Script errors and CSP violations are collected in `errors`."""

    def __init__(self, browser: Browser, url: str, **options: Any) -> None:
        defaults: dict[str, Any] = {"viewport": {"width": 1440, "height": 900}, "timezone_id": "UTC"}
        self.url = url
        self.errors: list[str] = []
        self.context = browser.new_context(**defaults | options)
        self.context.set_default_timeout(1000 * TIMEOUT_SECONDS)
        self.context.add_init_script(REPORT_VIOLATIONS)
        self.page = self.context.new_page()
        self.page.on("pageerror", lambda error: self.errors.append(f"{error.message}\n{error.stack}"))
        self.page.on("console", self._collect)
        self.main = self.page.get_by_role("main")
        self.dialog = self.page.get_by_role("dialog")

    def _collect(self, message: ConsoleMessage) -> None:
        # Chromium also logs every failed request, which the console handles.
        if message.type == "error" and not message.text.startswith("Failed to load resource"):
            self.errors.append(message.text)

    def open(self, route: str = "") -> None:
        self.page.goto(f"{self.url}/#/{route}")

    @property
    def route(self) -> str:
        return str(self.page.evaluate("location.hash")).removeprefix("#/")

    # --- operating ---

    def button(self, name: str) -> Locator:
        """In the dialog, if one is open."""
        return (self.dialog if self.dialog.count() else self.page).get_by_role("button", name=name, exact=True)

    def click(self, name: str) -> None:
        self.button(name).click()

    def confirm(self, name: str) -> None:
        """Submits the dialog, and waits until it has closed."""
        self.dialog.get_by_role("button", name=name, exact=True).click()
        expect(self.dialog).to_have_count(0)

    def follow(self, link: str) -> None:
        self.main.get_by_role("link", name=link, exact=True).first.click()

    def fill(self, values: dict[str, object]) -> None:
        """Sets the controls with these labels, in the dialog if one is open."""
        for label, value in values.items():
            control = (self.dialog if self.dialog.count() else self.main).get_by_label(label, exact=True)
            if control.evaluate("element => element.localName") == "select":
                control.select_option(label=str(value))
            else:
                control.fill(str(value))

    def log_in(self, user: str, password: str) -> None:
        self.fill({"User name": user, "Password": password})
        self.click("Log in")

    def tab_to(self, target: Locator) -> None:
        """Presses Tab until the target has the focus."""
        expect(target).to_be_visible()
        for _ in range(200):
            if target.evaluate("element => element === document.activeElement"):
                return
            self.page.keyboard.press("Tab")
        raise AssertionError(f"Tab does not reach {target}")

    # --- reading ---

    def region(self, name: str) -> Locator:
        return self.page.get_by_role("region", name=name, exact=True)

    def figure(self, label: str) -> Locator:
        """The value of a statistic, a fact or a chart's series."""
        return self.main.locator("dt", has_text=re.compile(f"^{re.escape(label)}$")).locator("+ dd").first

    def rows(self, table: str) -> list[Row]:
        rows: list[Row] = self.page.get_by_role("table", name=table, exact=True).evaluate_all(READ_ROWS)
        return rows

    def expect_text(self, text: str) -> None:
        expect(self.page.locator("body")).to_contain_text(text)

    def expect_rows(self, table: str, columns: list[str], expected: list[tuple[object, ...]]) -> None:
        """Waits until these columns of the table are exactly `expected`."""
        wanted = [tuple(map(str, row)) for row in expected]
        self.wait(lambda: [tuple(row[name] for name in columns) for row in self.rows(table)] == wanted, table, wanted)

    def expect_row(self, table: str, cells: Row) -> None:
        """Waits until some row of the table has these cells."""
        self.wait(lambda: any(cells.items() <= row.items() for row in self.rows(table)), table, cells)

    def wait(self, condition: Callable[[], object], table: str = "", wanted: object = "the condition") -> None:
        """Polls, and lets Playwright handle events meanwhile. A failure shows the table, or else the page."""
        for _ in range(10 * TIMEOUT_SECONDS):
            if condition():
                return
            self.page.wait_for_timeout(100)
        shown = table and self.rows(table) or self.page.locator("body").inner_text()
        raise AssertionError(f"expected {wanted}, but the page has {shown}; errors: {self.errors}")
