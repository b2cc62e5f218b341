"""Adapts the repository's Markdown pages to the site that Scripts/manual builds."""

import re

from mkdocs.structure.pages import Page

# Search boosts titles 1,000-fold; even so, titles of these pages must rank below text for users.
DEVELOPER_PAGES = ("Docs/Internals/", "ARCHITECTURE", "HANDBOOK", "CHANGELOG")
DEVELOPER_WEIGHT = 0.0005
GUIDE_WEIGHT = 3


def on_page_content(html: str, page: Page, **_: object) -> str:
    """Ranks the page for the search, and drops the escape that GitHub needs for `|` in a table."""
    if page.file.src_uri.startswith(DEVELOPER_PAGES):
        page.meta["search"] = {"boost": DEVELOPER_WEIGHT}
    elif page.file.src_uri.startswith("Docs/Guides/"):
        page.meta["search"] = {"boost": GUIDE_WEIGHT}
    return re.sub(r"(?s)<table>.*?</table>", lambda table: table[0].replace(r"\|", "|"), html)
