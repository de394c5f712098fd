"""apart.py MODULE [CLASS…]: runs a module without these classes, which are separate ctests."""
import importlib
import sys
import unittest


def main() -> int:
    module = importlib.import_module(sys.argv[1])
    apart = [getattr(module, name) for name in sys.argv[2:]]
    cases = [thing for thing in vars(module).values()
             if isinstance(thing, type) and issubclass(thing, unittest.TestCase)]
    classes = [case for case in cases if case not in apart]
    suite = unittest.TestSuite(map(unittest.defaultTestLoader.loadTestsFromTestCase, classes))
    result = unittest.TextTestRunner(verbosity=2).run(suite)
    return int(result.testsRun == 0 or not result.wasSuccessful())


if __name__ == "__main__":
    sys.exit(main())
