#!/usr/bin/env bash
# ./run precheck, test, check, tsan, release and background. A tier is the ctests with its label
# (functions.cmake), and some steps that are not ctests. The last line counts both.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=tests/timed.sh
. tests/timed.sh

# How much ./run release does; `./run release kills=50 power=9` changes it.
declare -A RELEASE=(
    [seeds]=100000      # of the simulator, optimized
    [core]=100000       # random clusters of the raft core
    [kills]=1000        # of single processes
    [pauses]=100
    [partitions]=200
    [power]=500         # losses of power
    [chaos]=3600        # seconds of all faults at once
    [fleet]=1800        # seconds of a random orchestrator on a fleet
    [expensive]=1800    # seconds of expensive but legal requests, for each of four setups
    [soak]=600          # seconds of calls, resets and exhausted descriptors in the place of etcd
    [inputs]=10000000   # hostile ones, to a node
    [increments]=100000 # of a counter, over kills of the leader
    [events]=100000     # past watchers, over kills
    [upgrades]=20       # of a cluster to this release and back
    [allocations]=150   # refused in each actor, one after the other
    [flips]=200         # of single bits, in each file of a data directory
    [mixed]=500         # data directories that are made of files from different times
    [fuzz]=1800         # seconds for each fuzzing program
)

REPORTS=()
STEPS_PASSED=0 STEPS_FAILED=0

say() { printf '%s\n' "$*" >&2; }

usage() {
    ./run help all >&2
    exit 64
}

# Most tests wait most of the time, so more of them run than there are processors. Sanitizers
# double the processor time of a test.
tests_run() { # BUILD REPORT CTEST-OPTION...
    local jobs=$((5 * $(nproc))) ctest=(packaging/progress.sh testing ctest)
    [ "$1" = build ] || jobs=$((jobs / 2)) ctest=(ctest)
    timed "tests in $1" "${ctest[@]}" --test-dir "$1" --output-on-failure \
        --no-tests=error --output-junit "$2" -j "$jobs" "${@:3}" || true
}

step_run() { # NAME COMMAND...
    say "== $1"
    if timed "$@"; then
        STEPS_PASSED=$((STEPS_PASSED + 1))
    else
        STEPS_FAILED=$((STEPS_FAILED + 1))
    fi
}

tier_precheck() {
    step_run format /usr/bin/python3 -B tests/lint/lint.py format
    timed building ./run build precheck
    REPORTS+=(build-precheck/precheck.xml)
    tests_run build-precheck precheck.xml -L '^precheck$'
}

tier_test() {
    timed building ./run build test
    REPORTS+=(build/test.xml)
    tests_run build test.xml -L '^test$' --timeout 600
}

# Nothing here is sensitive to delays.
command_background() {
    local status=0
    timed "building with the thread sanitizer" thread_build
    timed "the optimized build" ./run build try
    timed "building the fuzzers" ./run build fuzz
    timed lint ./run lint || status=$?
    timed fuzzing ctest --test-dir build-fuzz --output-on-failure --no-tests=error \
        --output-junit check.xml -j "$(nproc)" -R '^fuzz_' || status=$?
    return "$status"
}

# With a lock, because the background may still be building this tree when its tests are due.
thread_build() {
    mkdir -p build-tsan
    flock build-tsan/lock ./run build thread --target thread_tests
}

tier_tsan() {
    thread_build
    REPORTS+=(build-tsan/thread.xml)
    TSAN_OPTIONS="history_size=4 suppressions=$PWD/tests/tsan/suppressions.txt" \
        tests_run build-tsan thread.xml -L '^thread$'
}

background_wait() { # PID
    local status=0
    wait "$1" || status=$?
    cat build-asan/background.log
    return "$status"
}

forks_run() {
    DRAX_BIN=$PWD/build/bin PYTHONPATH=$PWD/tests/support:$PWD/tests/cluster:$PWD/tests/bindings \
        /usr/bin/python3 -B -m unittest -v forks
}

tier_check() {
    timed building ./run build address
    export DRAX_WERROR=ON # for the optimized build, which users get without it
    REPORTS+=(build-asan/check.xml build-fuzz/check.xml)
    idle_exec ./run background >build-asan/background.log 2>&1 </dev/null &
    local background=$!
    trap 'kill -- -'"$background"' 2>/dev/null || true' EXIT
    tests_run build-asan check.xml -L '^check$' --timeout 900
    tier_tsan
    step_run background background_wait "$background"
    trap - EXIT
    step_run expensive ./run expensive 20 native
    step_run forks forks_run
}

# Both by the optimized build of `./run mutants`.
seeds_run() { # COUNT: as many processes as there are processors, each with its share of the seeds
    local jobs share
    jobs=$(nproc)
    share=$((($1 + jobs - 1) / jobs))
    cmake --build build-mutants --target drax_sim >&2 &&
        seq 1 "$share" "$1" |
        xargs -P "$jobs" -I{} build-mutants/tests/sim/drax_sim --no-shrink --seeds {} "$share"
}

core_run() { # COUNT
    cmake --build build-mutants --target test_raft_random >&2 &&
        build-mutants/tests/raft/test_raft_random "$1" 1
}

tier_release() {
    command -v micromamba >/dev/null || say "run: several steps will fail without micromamba"
    ./run build address
    export DRAX_RELEASE=1 DRAX_CHAOS_KILLS=${RELEASE[kills]} DRAX_CHAOS_PAUSES=${RELEASE[pauses]} \
        DRAX_CHAOS_PARTITIONS=${RELEASE[partitions]} DRAX_POWER_CYCLES=${RELEASE[power]} \
        DRAX_CHAOS_SECONDS=${RELEASE[chaos]} DRAX_HOSTILE_INPUTS=${RELEASE[inputs]} \
        DRAX_COUNTER=${RELEASE[increments]} DRAX_WATCH_EVENTS=${RELEASE[events]} \
        DRAX_SWEEP_NTH=${RELEASE[allocations]} DRAX_COMPAT_ROUNDS=${RELEASE[upgrades]} \
        DRAX_TEST_FLIPS=${RELEASE[flips]} DRAX_MIXED_DIRECTORIES=${RELEASE[mixed]} \
        DRAX_SOAK_SECONDS=${RELEASE[soak]} DRAX_FLEET_SECONDS=${RELEASE[fleet]}
    REPORTS+=(build-asan/release.xml)
    tests_run build-asan release.xml -L '^release$'
    step_run expensive ./run expensive "${RELEASE[expensive]}"
    step_run forks forks_run
    step_run mutants ./run mutants
    step_run seeds seeds_run "${RELEASE[seeds]}"
    step_run core core_run "${RELEASE[core]}"
    step_run model tests/model/check.py
    step_run fuzz ./run fuzz "${RELEASE[fuzz]}"
    step_run lint ./run lint deep
    step_run coverage ./run coverage
    step_run interop ./run interop
    step_run packages ./run package test
    step_run dist ./run dist test
    step_run wheel ./run wheel test
    step_run debian-12 ./run debian 12
    step_run debian-13 ./run debian 13
    step_run arm64 ./run arm64
    step_run guard ./run bench guard
}

command_tiers() { # TIER or NAME=NUMBER...
    local word counts passed failed skipped tiers=()
    for word; do
        case $word in
        precheck | test | check | tsan | release) tiers+=("$word") ;;
        [a-z]*=[1-9]*)
            [[ -n ${RELEASE[${word%%=*}]:-} && ${word#*=} != *[!0-9]* ]] || usage
            RELEASE[${word%%=*}]=${word#*=}
            ;;
        *) usage ;;
        esac
    done
    rm -f build*/{precheck,test,check,release,thread}.xml
    for word in "${tiers[@]}"; do "tier_$word"; done
    counts=$(/usr/bin/python3 -B tests/counts.py "${REPORTS[@]}") ||
        { say "run: a run of ctest left no report"; exit 1; }
    read -r passed failed skipped <<<"$counts"
    passed=$((passed + STEPS_PASSED)) failed=$((failed + STEPS_FAILED))
    echo "$passed passed, $failed failed$([ "$skipped" -eq 0 ] || echo ", $skipped skipped")"
    [ "$failed" -eq 0 ]
}

if [ "$*" = background ]; then
    command_background
else
    command_tiers "$@"
fi
