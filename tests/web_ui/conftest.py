from tests.support.browser import chromium, films, page, served, server, tab  # noqa: F401 - fixtures
