"""A random user's hands and eyes in Chromium."""

from contextlib import suppress

from playwright.sync_api import TimeoutError as PlaywrightTimeoutError

from tests.support.browser import LESS_PAINT, WAIT_MS
from tests.support.classroom import PHONE, PROJECTOR
from tests.support.random_users.model import MARKER, View
from tests.support.waiting import wait_until

EDITOR = ".chat-composer textarea"
NEWS_MS = 15_000
"""Maximum wait for the page to show what somebody else has done."""
COUNT_REQUESTS = """
    const real = fetch;
    globalThis.unanswered = new Set(); // by body, which stays the same when the page repeats a request
    globalThis.fetch = async (path, options) => {
        if (!path.startsWith("chat/")) return real(path, options);
        unanswered.add(options.body);
        const answer = await real(path, options);
        const data = await answer.clone().json();
        unanswered.delete(options.body);
        return Object.assign(answer, { json: async () => data });
    };"""
READ_VIEW = """() => {
    const all = (selector) => [...document.querySelectorAll(selector)];
    const markers = (rows) => all(`${rows} .chat-text`).flatMap((one) => one.textContent.match(/T\\d+x/g) ?? []);
    const count = (place) => Number(place.querySelector(".chat-unread")?.textContent ?? 0);
    const unread = Object.fromEntries(all("[data-place]").map((place) => [place.dataset.place, count(place)]));
    const heading = document.querySelector(".chat-heading h1").textContent.replace("# ", "").replace("@ ", "@");
    return [heading, markers(".chat-said"), markers(".chat-said:has(.ok)"), unread, markers("[data-index]")];
}"""
IS_IDLE = "!unanswered.size"
IS_READY = f"{IS_IDLE} && document.querySelector('{EDITOR}:enabled')"


class Phone:
    is_projected = False
    starts_afresh = False
    outage_stops_servers = False

    def __init__(self, cluster, phones, browser):
        width, height = PROJECTOR if self.is_projected else PHONE
        touch = {} if self.is_projected else {"has_touch": True, "is_mobile": True}
        self.context = browser.new_context(
            viewport={"width": width, "height": height}, locale="en", **touch, **LESS_PAINT
        )
        self.context.add_init_script(COUNT_REQUESTS)
        self.page = self.context.new_page()
        self.page.set_default_timeout(WAIT_MS)
        self.errors = []
        self.page.on("pageerror", lambda error: self.errors.append(error.message))
        self.page.goto(cluster.address if self.is_projected else phones)
        self._show_chat()

    def close(self):
        self.context.close()

    def is_idle(self):
        return self.page.evaluate(IS_IDLE)

    def settle(self):
        self._wait(IS_IDLE)
        self._dismiss_question()

    def set_online(self, is_online):
        self.context.set_offline(not is_online)

    def editor(self):
        return self.page.input_value(EDITOR)

    def clear(self):
        self.paste("")

    def paste(self, text):
        self._dismiss_question()
        self.page.fill(EDITOR, text)

    def type(self, text):
        self._dismiss_question()
        self.page.focus(EDITOR)
        self.page.keyboard.press("Control+End")
        self.page.keyboard.insert_text(text)

    def submit(self):
        self.page.keyboard.press("Enter")

    def choose(self, name, *, waits):
        self._dismiss_question()
        button = self.page.locator(f'[data-place="{name}"]')
        if waits:
            with suppress(PlaywrightTimeoutError):
                button.wait_for(state="attached", timeout=NEWS_MS)
        if not button.count():
            return False
        if not button.is_visible():
            self.page.click(".chat-back")
        button.click()
        return True

    def reload(self):
        self.page.reload()
        self._wait(IS_READY)

    def log_in(self, user):
        self.page.fill(".chat-entrance [name=user]", user)
        self.page.keyboard.press("Enter")
        if not self.is_projected:  # the name exists unprotected
            self.page.get_by_role("button", name="Protect", exact=True).click()
            self.page.get_by_role("button", name="Mine", exact=True).click()
        self._wait(IS_READY)

    def protect(self, user):
        """Return the code that the login has made."""
        return self.page.evaluate("name => localStorage.getItem(`code ${name}`)", user) or ""

    def switch(self, user):
        self.paste(f"/login {user}")
        self.submit()
        self._wait(IS_IDLE)
        self._confirm()
        self._wait(IS_IDLE)
        self._confirm()  # the new name exists unprotected
        self._wait(IS_IDLE)
        if (mine := self.page.get_by_role("button", name="Mine", exact=True)).count():
            mine.click()
        self._wait(f"{IS_IDLE} && document.querySelector('{EDITOR}:enabled, .chat-entrance')")

    def log_out(self):
        self._dismiss_question()
        if self.page.locator(".chat-back").is_visible():
            self.page.click(".chat-back")
        self.page.click(".chat-me .chat-link")
        self._confirm()

    def heading(self):
        return self.page.inner_text(".chat-heading h1").replace("# ", "").replace("@ ", "@")

    def view(self):
        return View(*self.page.evaluate(READ_VIEW))

    def storage(self):
        return self.page.evaluate("JSON.stringify([localStorage, sessionStorage])")

    def traces(self):
        return self.storage() + self.page.content()

    def findable_text(self):
        text = self.page.inner_text(".chat") + self.editor()
        for name in self.page.locator("[data-place]").evaluate_all("all => all.map(one => one.dataset.place)"):
            self.choose(name, waits=False)
            self.settle()
            text += self.page.inner_text(".chat") + self.editor()
        return text

    def markers_in(self, name, expected):
        self.choose(name, waits=True)

        def shown():
            return MARKER.findall(" ".join(self.page.locator("[data-index] .chat-text").all_text_contents()))

        with suppress(AssertionError):
            wait_until(lambda: shown() == expected, "the channel's messages", NEWS_MS / 1000)
        return shown()

    def _wait(self, condition):
        wait_until(lambda: self.page.evaluate(f"Boolean({condition})"), condition)

    def _show_chat(self):
        self.page.wait_for_selector(".chat")

    def _confirm(self):
        while (button := self.page.locator("dialog button.primary")).count():
            button.click()

    def _dismiss_question(self):
        if self.page.locator("dialog").count():
            self.page.click(".dialog-head button")


class TeacherTab(Phone):
    is_projected = True

    def type(self, text):
        """Type without clicking the editor first."""
        self._dismiss_question()
        self.page.evaluate(
            f"(editor => editor.selectionStart = editor.value.length)(document.querySelector('{EDITOR}'))"
        )
        self.page.keyboard.type(text)
        self._show_chat()  # in case the keys were taken for shortcuts

    def visit_other_tab(self):
        self._dismiss_question()
        self.page.click("[data-tab=log]")
        self._show_chat()

    def _show_chat(self):
        if not self.page.locator(".chat").count():
            self.page.click("[data-tab=chat]")
