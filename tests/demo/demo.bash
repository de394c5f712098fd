# ./run demo: imports Debian's package catalogue, and kills the leader in the middle. `run` sources
# this file, which uses its functions for the local cluster.

node_of_leader() { # prints the number of the leader's node
    build/bin/drax-cli --endpoints "$(endpoints)" -o json status | python3 -c '
import json, sys
status = json.loads(sys.stdin.readline())
addr = [m["addr"] for m in status["members"] if m["id"] == status["leader"]][0]
print((int(addr.rsplit(":", 1)[1]) - int(sys.argv[1])) // 10 + 1)' "$FIRST_PORT"
}

cli() { build/bin/drax-cli --endpoints "$@"; }

build release
work=$(mktemp -d)
trap 'cluster_stop; rm -rf "$work"' EXIT
trap 'exit 1' INT TERM
say "== the catalogue"
if [ "$(apt-cache dumpavail | grep -c '^Package:')" -lt 10000 ] && [ "$(id -u)" -eq 0 ]; then
    apt-get update -q >&2 || say "apt-get update failed: using what there is"
fi
apt-cache dumpavail >"$work/available"
/usr/bin/python3 tests/demo/catalogue.py make "$work/available" "$work/catalogue.jsonl" >&2
say "== three nodes"
cluster_start "$work"
cluster_voters_wait
leader=$(node_of_leader)
follower=$((leader % 3 + 1))
third=$((follower % 3 + 1))
say "leader: node $leader; import through node $follower; export through node $third"
begin=$SECONDS killed=no
total=$(wc -l <"$work/catalogue.jsonl")
half=$((total / 2))
# The import names the other follower too, as a user would, in case its own gateway is lost.
cli "$(node_addr "$follower"),$(node_addr "$third")" --timeout 30s \
    import --progress "$work/catalogue.jsonl" 2> >(tee "$work/progress" >&2) &
import=$!
# Keys come in the catalogue's order, so the middle one is there when half is done.
middle=$(sed -n "${half}p" "$work/catalogue.jsonl" |
    python3 -c 'import json,sys; print(json.loads(sys.stdin.readline())["key"])')
while kill -0 "$import" 2>/dev/null; do
    if cli "$(node_addr "$third")" exists "$middle" >/dev/null 2>&1; then
        say "== half is in: kill -9 of the leader, node $leader"
        kill -9 "${NODE_PIDS[leader]}"
        killed=yes
        break
    fi
    sleep 0.1
done
wait "$import" || die "the import failed"
say "== imported $total keys in $((SECONDS - begin)) s, leader killed on the way: $killed"
[ "$killed" = yes ] || die "the import was over before the leader could be killed"
say "== export through node $third"
begin=$SECONDS
cli "$(node_addr "$third")" --timeout 30s export --progress debian "$work/export.jsonl"
say "== exported in $((SECONDS - begin)) s; comparing byte by byte"
/usr/bin/python3 tests/demo/catalogue.py compare "$work/catalogue.jsonl" "$work/export.jsonl"
say "== node $leader comes back"
node_start "$leader"
node_wait "$leader"
cluster_caught_up_wait
cli "$(endpoints)" -o table status
