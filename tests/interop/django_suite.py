"""django_suite.py HOME: runs Django's BaseCacheTests on a store in HOME, for test_django.py.

It does not use Django's test runner, under which the backend would open a temporary store.
"""

import importlib
import os
import sys
import unittest

import django
from django.conf import settings
from django.core.management import call_command
from django.test import TestCase, override_settings


def main(home: str) -> bool:
    settings.configure(
        ALLOWED_HOSTS=["testserver"],
        DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
        DEFAULT_AUTO_FIELD="django.db.models.AutoField",
        INSTALLED_APPS=["cache"],
        SECRET_KEY="for tests",
        USE_TZ=False,
    )
    django.setup()
    call_command("migrate", run_syncdb=True, verbosity=0)
    theirs = importlib.import_module("cache.tests")
    caches = theirs.caches_setting_for_tests(
        BACKEND="drax.django.DraxCache", LOCATION=home, exclude={"cull", "zero_cull"}
    )
    case = override_settings(CACHES=caches)(type("Drax", (theirs.BaseCacheTests, TestCase), {}))
    suite = unittest.defaultTestLoader.loadTestsFromTestCase(case)
    passed = unittest.TextTestRunner(verbosity=2).run(suite).wasSuccessful()
    assert os.listdir(home), "the tests have used another store"
    return passed


if __name__ == "__main__":
    sys.exit(not main(sys.argv[1]))
