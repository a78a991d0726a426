"""A cluster with its page, a projector and phones, all on loopback; and what people do in the browser's chat."""

import os
import secrets
from contextlib import ExitStack, contextmanager
from pathlib import Path

from msgspec.structs import replace
from playwright.sync_api import expect

from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.admin.requests import ShowPage
from coreto.launcher.config.addresses import Addresses
from coreto.net.owner_secret import OwnerSecret
from coreto.web.hosting.live_page import LivePage
from tests.support.browser import LESS_PAINT, WAIT_MS
from tests.support.pages import ShownCluster
from tests.support.running import plan, running

PHONE, LOW, PROJECTOR = (390, 780), (911, 433), (1280, 720)
PICTURES = "CORETO_PAGE_PICTURES"
"""The environment variable with a folder for screenshots."""


class OpenToPhones(Addresses, frozen=True):
    """Lets the page invite phones at the loopback address, so that no test listens on a network."""

    @property
    def is_open(self):
        return True

    @property
    def advertised_host(self):
        return self.host


@contextmanager
def taught_cluster(views=(), *, invites=True, **plan_options):
    """Yield a running cluster with its page, and the page's address for phones. Without `invites`, there is none."""
    page = LivePage()
    owner = OwnerSecret(secrets.token_bytes(32))
    errors = list[str]()
    cluster_plan = replace(plan(**plan_options), sink=page.record, page=page, owner=owner, detailed=True, views=views)
    with running(cluster_plan) as cluster:
        try:
            addresses = cluster_plan.addresses
            if invites:
                addresses = OpenToPhones("both", addresses.host, addresses.base_port)
            address = page.open(cluster, addresses, owner, errors.append)
            phones = ControlClient(cluster.folder.control).ask(ShowPage(share=True))["phones"] if invites else ""
            yield ShownCluster(address, cluster.broker, cluster.folder.path, os.getpid()), phones
        finally:
            page.close()
    assert errors == []


class Window:
    """One browser with a profile of its own."""

    def __init__(self, page):
        self.page = page
        self.errors = []
        page.set_default_timeout(WAIT_MS)
        page.on("pageerror", lambda error: self.errors.append(error.message))
        page.on("console", lambda message: message.type == "error" and self.errors.append(message.text))

    def enter(self, name, device="Mine"):
        self.try_name(name)
        self.protect_if_asked(device)
        self.is_in("# geral")
        return self

    def enter_unprotected(self, name):
        self.page.get_by_role("checkbox", name="Protect my name").uncheck()
        return self.enter(name)

    def protect_if_asked(self, device="Mine"):
        """Wait for the answer to `try_name`. If the name exists unprotected, agree to protect it. Say whose
        device this is."""
        agree = self.page.locator(".chat-entrance").get_by_role("button", name="Protect", exact=True)
        answer = self.page.locator("dialog").get_by_role("button", name=device, exact=True)
        heading = self.page.locator(".chat-heading h1")
        agree.or_(answer).or_(heading).first.wait_for()
        if agree.is_visible() and not answer.is_visible():
            agree.click()
            answer.or_(heading).first.wait_for()
        if answer.is_visible():
            answer.click()

    def agree_to_public(self, *recipients):
        """Do as if the user had already agreed to write to these unprotected names."""
        self.page.evaluate("names => names.forEach((name) => coreto.talk.publicRecipients.add(name))", recipients)
        return self

    def try_name(self, name):
        self.page.fill(".chat-entrance [name=user]", name)
        self.page.keyboard.press("Enter")

    def is_in(self, heading):
        expect(self.page.locator(".chat-heading h1")).to_have_text(heading)

    def type(self, line):
        self.page.fill(".chat-composer textarea", line)
        self.page.click(".chat-composer button.primary")

    def say(self, text):
        """Write a message, and wait for its ✓."""
        self.type(text)
        expect(self.message(text).locator(".chat-stored")).to_be_visible()

    def message(self, text):
        return self.page.locator("[data-index].chat-said").filter(has=self.page.get_by_text(text, exact=True))

    def sees(self, text):
        expect(self.message(text)).to_have_count(1)

    def tap(self, name):
        """Press a button of the open dialog or, without one, of the page."""
        dialog = self.page.locator("dialog")
        (dialog if dialog.count() else self.page).get_by_role("button", name=name, exact=True).click()

    def show_places(self):
        if self.page.locator(".chat-back").is_visible():
            self.page.click(".chat-back")

    def open(self, conversation):
        self.show_places()
        self.page.click(f'[data-place="{conversation}"]')
        self.is_in(f"@ {conversation[1:]}" if conversation.startswith("@") else f"# {conversation}")

    def texts(self):
        return self.page.locator("[data-index] .chat-text").all_text_contents()

    def hide(self, *, is_hidden):
        """Do what a phone does when its screen goes off or on."""
        self.page.evaluate(
            """value => {
                Object.defineProperty(document, "hidden", { value, configurable: true });
                document.dispatchEvent(new Event("visibilitychange"));
            }""",
            is_hidden,
        )

    def picture(self, name):
        if folder := os.environ.get(PICTURES):
            self.page.screenshot(path=Path(folder) / f"{name}.png", animations="disabled")


@contextmanager
def windows(browser):
    """Yield a function that opens an address in a new window. No window may have an error in its console."""
    open_windows = []
    with ExitStack() as stack:

        def open_window(address, size=PHONE, before="", **options):
            touch = {"has_touch": True, "is_mobile": True} if size == PHONE else {}
            viewport = {"width": size[0], "height": size[1]}
            paint = {} if os.environ.get(PICTURES) else LESS_PAINT
            context = browser.new_context(**{"viewport": viewport, "locale": "en", **touch, **paint, **options})
            stack.callback(context.close)
            context.add_init_script(before)
            open_windows.append(Window(context.new_page()))
            open_windows[-1].page.goto(address)
            return open_windows[-1]

        yield open_window
    assert [error for window in open_windows for error in window.errors] == []
