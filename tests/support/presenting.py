"""What a teacher does to give a lesson in the browser, and what the screens then show."""

from playwright.sync_api import expect

from coreto.launcher.admin.control_client import ControlClient
from coreto.launcher.admin.requests import ShowPage
from tests.support.classroom import PROJECTOR

IS_IDLE = """() => !document.querySelector(
    ".lesson-card [aria-busy=true], [data-lesson] button.primary:disabled"
)"""
DRAWN = "() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))"


def open_lessons(window, cluster, **options):
    prof = window(cluster.address, PROJECTOR, **options)
    prof.page.wait_for_selector(".health.ok")
    prof.page.click("[data-tab=learn]")
    return prof


def wait_until_idle(page):
    """Wait until the lesson player has finished with the last input."""
    page.evaluate(DRAWN)
    page.wait_for_function(IS_IDLE)


def act(page, selector):
    page.click(selector)
    wait_until_idle(page)


def start(page, lesson):
    act(page, f'[data-lesson="{lesson}"] button.primary')
    expect(page.locator(".lesson-card")).to_have_attribute("data-card", "0")
    wait_until_idle(page)


def add_lesson(page, text, *, replaces=False):
    """Upload the teacher's own lesson `aula.md`."""
    file = {"name": "aula.md", "mimeType": "text/plain", "buffer": text.encode()}
    page.get_by_label("Add your own lesson").set_input_files(file)
    if replaces:
        page.click("dialog button.bad")
    expect(page.locator(".own h3")).to_have_text(text.partition("# ")[2].partition("\n")[0])


def screen_address(cluster):
    """Return the address of a screen that only watches."""
    return ControlClient(cluster.folder / "control.json").ask(ShowPage(share=True))["screens"]
