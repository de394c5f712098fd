"""Writes drax/_declared.py from libdrax.cdef, so that `import drax` need not parse C.

Run it after each change of that file. A test checks that.
"""

import pathlib
import sys

import cffi

HERE = pathlib.Path(__file__).parent
LIBC = """
struct pollfd { int fd; short events; short revents; };
int poll(struct pollfd *fds, unsigned long count, int timeout_ms);
int eventfd(unsigned int count, int flags);
int sigaction(int number, const void *action, void *found);
void free(void *memory);
"""


def main(target: str = str(HERE / "drax/_declared.py")) -> None:
    builder = cffi.FFI()
    builder.cdef((HERE / "libdrax.cdef").read_text(encoding="ascii") + LIBC)
    builder.set_source("drax._declared", None)
    builder.emit_python_code(target)


if __name__ == "__main__":
    main(*sys.argv[1:])
