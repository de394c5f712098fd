"""Django's own tests of cache backends, on drax.django.DraxCache.

To try another release of Django, name an interpreter that has it and cffi in DRAX_DJANGO_PYTHON,
and the folder `tests` of its source in DRAX_DJANGO_TESTS.
"""

import os
import re
import subprocess
import sys
from pathlib import Path

from embedded_host import BUILD, LIBRARIES
from harness import DraxTestCase, environment

HERE = Path(__file__).resolve().parent
CULLING = {"test_cull", "test_zero_cull", "test_cull_delete_when_store_empty"}


class Django(DraxTestCase):
    def test_the_backend_passes_all_but_those_for_culling(self) -> None:
        tests = os.environ.get("DRAX_DJANGO_TESTS")
        if not tests:
            tests = str(BUILD / "programs/django-tests")
            subprocess.run([HERE / "django_tests.sh", tests], check=True, timeout=600)
        env = {
            "PYTHONPATH": f"{tests}:{HERE.parents[1]}/bindings/python",
            "LD_LIBRARY_PATH": ":".join(str(each.parent) for each in LIBRARIES),
        }
        python = os.environ.get("DRAX_DJANGO_PYTHON", sys.executable)
        done = subprocess.run(
            [python, "-B", HERE / "django_suite.py", self.directory()],
            env=environment(env),
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        outcomes = re.findall(r"^(test_\w+) .*?\.\.\. (ok|skipped)", done.stderr, re.M | re.S)
        self.assertEqual({name for name, outcome in outcomes if outcome != "ok"}, CULLING)
        self.assertGreater(len(outcomes), 50)
        print(f"{len(outcomes) - len(CULLING)} of Django's tests pass", file=sys.stderr)
