#!/usr/bin/python3
"""Shows that deliberately broken variants of the code are caught, by whom, and within how many seeds.

    run.py [--build FOLDER] [--jobs N] [--only NAME…] [--quick] [--with TEST…] [--table FILE]
    run.py --list        the variants and what they break
    run.py --check       only whether all of them still apply, and their tests exist (the ctest mutants_apply)

A variant (variant.py) is caught when the simulator names a check or an assertion of the code fails. One that the
simulator cannot see says why, and which test catches it instead (catchers.py). A catch counts only if the same test
passes on the unbroken code. Ends with 1 when a variant survives, does not apply, does not compile, hangs, or ends in
a way that no check explains."""
import argparse
import contextlib
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import catchers
import relink
import variant as variants


def programs_of(variant, options):
    return options.programs or variant.programs() or [catchers.SIM]


@contextlib.contextmanager
def installed(build, variant):
    with tempfile.TemporaryDirectory(prefix="variant-", dir=build.folder) as folder:
        yield relink.Installation(build, variant, Path(folder))


def attempt(installation, variant, program):
    """Some variants need thousands of seeds, so the seed that caught one last time is tried first."""
    if program != catchers.SIM:
        return catchers.run(installation, program, variant.seeds)
    note = installation.build.folder / "seeds" / variant.name
    last = int(note.read_text() or 0) if note.exists() else 0
    caught = 0 < last <= variant.seeds and catchers.run(installation, program, 1, last)
    caught = caught or catchers.run(installation, program, variant.seeds)
    if caught:
        note.parent.mkdir(exist_ok=True)
        note.write_text(str(caught.seeds))
    return caught


def outcome(build, variant, programs, unbroken):
    """(Caught or None, what went wrong or ""). `unbroken` has the future of unbroken_fails for each program."""
    try:
        with installed(build, variant) as installation:
            caught = next(filter(None, (attempt(installation, variant, one) for one in programs)), None)
    except variants.VariantError as error:
        return None, str(error)
    if not caught:
        return None, "survives"
    wrong = unbroken[caught.program].result()
    if not wrong and caught.program == catchers.SIM:
        wrong = unbroken_fails(build, catchers.SIM, 1, caught.seeds)
    return (None, wrong) if wrong else (caught, "")


def unbroken_fails(build, program, seeds, first=1):
    """What a program says of the code as it is; None when all is well."""
    try:
        with installed(build, None) as installation:
            caught = catchers.run(installation, program, seeds, first)
    except variants.VariantError as error:
        return f"on the code as it is, {error}"
    return caught and f"{program} fails on the code as it is: {caught.check} (seed {caught.seeds})"


def catch_text(caught):
    return caught.program if caught.program.endswith("." + caught.check) else f"{caught.program}: {caught.check}"


def row(variant, caught, wrong):
    if not caught:
        return f"{variant.name:36} NOT CAUGHT  {wrong}"
    seeds = f"{caught.seeds:4} seeds" if caught.seeds else " " * 10
    return f"{variant.name:36} {seeds} {caught.seconds:6.1f} s  {catch_text(caught)}"


def table_write(path, results):
    """What was caught, by whom, as a table in Markdown."""
    with open(path, "w") as out:
        out.write("| variant | what it breaks | caught by | seeds |\n|---|---|---|---|\n")
        for variant, caught, wrong in sorted(results, key=lambda result: result[0].name):
            by = caught.check if caught else "**" + wrong.splitlines()[0] + "**"
            if caught and caught.program != catchers.SIM:
                by = catch_text(caught)
            rule = f" ({variant.fields['rule']})" if "rule" in variant.fields else ""
            out.write(f"| `{variant.name}` | {variant.fields['breaks']}{rule} | {by} | "
                      f"{caught.seeds if caught and caught.seeds else ''} |\n")


def choose(options):
    chosen = variants.load_all()
    if options.only:
        unknown = set(options.only) - {variant.name for variant in chosen}
        if unknown:
            raise variants.VariantError("no such variant: " + ", ".join(sorted(unknown)))
        chosen = [variant for variant in chosen if variant.name in options.only]
    return [variant for variant in chosen if variant.quick] if options.quick else chosen


def check(chosen):
    bad = 0
    for variant in chosen:
        try:
            variant.broken()
            for program in variant.programs():
                if not catchers.exists(program):
                    raise variants.VariantError(f"{variant.name}: there is no test {program}")
        except variants.VariantError as error:
            print(error)
            bad += 1
    print(f"{len(chosen) - bad} of {len(chosen)} variants apply")
    return int(bad > 0)


def run_all(options, chosen):
    begin = time.monotonic()
    programs = sorted({name for variant in chosen for name in programs_of(variant, options)})
    build = relink.Build(options.build.resolve(), {target for name in programs for target in catchers.targets(name)})
    print(f"built in {time.monotonic() - begin:.0f} s", flush=True)
    results = []
    chosen = sorted(chosen, key=lambda one: -one.seeds)  # the longest first, so that no job is left alone at the end
    with ThreadPoolExecutor(options.jobs) as pool:
        # These start first, so a variant never waits for a run that has no thread.
        unbroken = {name: pool.submit(unbroken_fails, build, name, options.unbroken) for name in programs}
        outcomes = pool.map(lambda one: outcome(build, one, programs_of(one, options), unbroken), chosen)
        for variant, (caught, wrong) in zip(chosen, outcomes):
            results.append((variant, caught, wrong))
            print(row(variant, caught, wrong), flush=True)
    if options.table:
        table_write(options.table, results)
    caught = [result[1] for result in results if result[1]]
    by_sim = sum(one.program == catchers.SIM for one in caught)
    print(f"{len(results)} variants, {len(caught)} caught ({by_sim} by the simulator), "
          f"{len(results) - len(caught)} survive, {time.monotonic() - begin:.0f} s")
    return int(len(caught) < len(results))


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--build", type=Path, default=variants.TOP / "build-mutants")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--only", nargs="+", metavar="NAME")
    parser.add_argument("--quick", action="store_true", help="those marked quick")
    parser.add_argument("--with", nargs="+", metavar="TEST", dest="programs",
                        help="one of these must catch it, instead of the simulator or those it names")
    parser.add_argument("--unbroken", type=int, default=20, metavar="SEEDS", help="of the code as it is, first")
    parser.add_argument("--table", type=Path, metavar="FILE", help="writes what was caught, by whom, as a table in Markdown")
    parser.add_argument("--list", action="store_true")
    parser.add_argument("--check", action="store_true")
    options = parser.parse_args()
    try:
        chosen = choose(options)
        if options.list:
            for variant in chosen:
                print(f"{variant.name:36} {variant.fields['breaks']}")
            return 0
        if options.check:
            return check(chosen)
        return run_all(options, chosen)
    except variants.VariantError as error:
        print(error)
        return 1


if __name__ == "__main__":
    sys.exit(main())
