"""Whether the task or greenlet that made a call has ended."""

from test_open import OpenCase

WITH_ITS_OWN_DONE = """
import greenlet
from drax._caller import lineage

class Job(greenlet.greenlet):
    done = False

    def run(self):
        self.parent.switch(lineage()[0])

job = Job()
caller = job.switch()
print(caller.finished())
job.switch()
print(caller.finished())
"""


class Callers(OpenCase):
    def test_a_greenlet_that_has_done_is_no_task(self) -> None:
        self.assertEqual(self.program(WITH_ITS_OWN_DONE).split(), ["False", "True"])
