from tests.support.browser import chromium, films, page, served  # noqa: F401 - fixtures
