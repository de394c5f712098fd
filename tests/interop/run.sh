#!/usr/bin/env bash
# ./run interop [TEST...]: tests the optimized build with third-party programs.
#
# Programs that Debian 12 lacks are installed into build/programs. Without a TEST, such as
# test_vault, all tests in this folder run.
set -euo pipefail
here=$(dirname "$(realpath "${BASH_SOURCE[0]}")")

CONDA_PACKAGES=(kubernetes-server=1.34 vault=2.0 traefik=3.7 coredns=1.8)
NPM_PACKAGE=etcd3@1.1.2

"$here/../../run" build
build=$(realpath "$here/../../build")
programs=$build/programs

programs_install() {
    local wanted="${CONDA_PACKAGES[*]} $NPM_PACKAGE"
    [ "$(cat "$programs/installed" 2>/dev/null)" != "$wanted" ] || return 0
    if ! command -v micromamba >/dev/null; then
        echo "run: micromamba is needed to install ${CONDA_PACKAGES[*]} from conda-forge." >&2
        echo "Put it on the PATH and try again. See https://mamba.readthedocs.io/ for how." >&2
        exit 1
    fi
    micromamba create -y -q -p "$programs/conda" --override-channels -c conda-forge \
        "${CONDA_PACKAGES[@]}"
    npm install --prefix "$programs" --ignore-scripts --no-audit --no-fund --no-update-notifier \
        "$NPM_PACKAGE"
    echo "$wanted" >"$programs/installed"
}

programs_install
"$here/../bench/etcd.sh" "$build/etcd"
export DRAX_MEMORY_LIMIT_SHIM=$build/libdrax_memory_limit.so
cc -shared -fPIC -D_GNU_SOURCE "$here/../support/memory_limit.c" -o "$DRAX_MEMORY_LIMIT_SHIM"

export PATH=$programs/conda/bin:$PATH NODE_PATH=$programs/node_modules
export PYTHONPATH=$here/../support:$here/../cluster:$here/../chaos DRAX_BIN=$build/bin
export DRAX_TEST_BUILT=$programs/etcd-suite DRAX_TEST_TIMED=1
export DRAX_TEST_KUBERNETES=$programs/kubernetes DRAX_TEST_E2E_SOURCES=$programs/etcd-e2e
export DRAX_TEST_KUBELET=$programs/kubelet
# ./run check compares with Debian 12's etcd 3.4. This one is of 3.5, the series that Drax reports.
export DRAX_TEST_ETCD=$build/etcd/usr/bin/etcd DRAX_TEST_SEEDS=${DRAX_TEST_SEEDS:-1,10}
cd "$here"
[ $# -gt 0 ] || set -- test_*.py
[[ $* != *test_kubernetes_storage* ]] ||
    ./go_sources.sh "$DRAX_TEST_KUBERNETES" golang-k8s-apiserver-dev # 2 GB
[[ $* != *test_etcd_e2e* ]] ||
    ./go_sources.sh "$DRAX_TEST_E2E_SOURCES" golang-etcd-server-dev etcd-client etcd-server

# A host that cannot run a kubelet fails only that test. Its root takes 1.5 GB.
test_prepare() {
    [[ $1 != test_kubelet* ]] ||
        { kubelet/root.sh "$DRAX_TEST_KUBELET" && ../../run dist && ../../run wheel; }
}

failed=()
for test; do # one process each, because some tests enter a network namespace
    { test_prepare "$test" && /usr/bin/python3 -B -m unittest -v "${test%.py}"; } ||
        failed+=("${test%.py}")
done
echo "$(($# - ${#failed[@]})) passed, ${#failed[@]} failed${failed[*]:+: ${failed[*]}}"
[ ${#failed[@]} -eq 0 ]
