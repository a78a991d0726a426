"""What every packaged Coreto must serve of the manual."""

from urllib.request import ProxyHandler, build_opener

from coreto.teaching.manual import documents, linked_sources
from coreto.web.teaching.manual_pages import manual_content


def check_manual(address):
    """Each page, picture and source file must be what a checkout serves, so no link is missing."""
    pages = documents()
    opener = build_opener(ProxyHandler({}))  # only one, because each loads the system's certificates
    for path in (*(f"docs/{name}" for name in pages if not name.endswith(".pyc")), *linked_sources(pages)):
        with opener.open(f"{address}manual/{path}", timeout=60) as answer:
            assert answer.read() == manual_content(path, is_local=True).body, path
