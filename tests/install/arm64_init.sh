#!/bin/sh
# Process 1 of the machine that arm64.sh boots. Three nodes open the data that release 0.4.0 wrote
# on x86-64, lose a node, and take it back. Then a new node serves the etcd API and the metrics.
set -eux
/bin/busybox --install -s /bin
trap 'tail -n 20 /tmp/*.log; poweroff -f' EXIT
export PATH=/usr/bin:/bin HOME=/tmp
export DRAX_ELECTION_TIMEOUT=3s # the emulated processor is slow
mount -t proc proc /proc
mount -t devtmpfs dev /dev
ip link set lo up
cd /tmp

cli() { drax-cli --timeout 2m --endpoints "$@"; }

node_start() {
    draxd --home "node$1" --addr "127.0.0.1:273${1}0" --key drax.key 2>>"node$1.log" &
}

for number in 1 2 3; do node_start "$number"; done
sed -i '/"app\/lock"/d' export.jsonl # that release exported held locks, and no TTLs
cli ./admin.drax export | sed 's/, "ttl_ms": [0-9]*}$/}/' | cmp - export.jsonl
cli ./admin.drax upgrade finish
kill -9 $!
cli ./admin.drax put color red
node_start 3
[ "$(DRAX_DISCOVERY=off cli ./drax.key,127.0.0.1:27330 get color)" = red ]
cli ./admin.drax verify
cli ./admin.drax snapshot save saved
drax-cli snapshot check saved

draxd --home new --addr 127.0.0.1:2380 --etcd 127.0.0.1:2379 --http 127.0.0.1:2382 2>new.log &
cli 127.0.0.1:2380 put k v
for url in 2379/health 2382/readyz; do
    until wget -qO- "http://127.0.0.1:$url"; do sleep 1; done
done
wget -qO- --post-data '{"key": "aw=="}' http://127.0.0.1:2379/v3/kv/range | grep '"dg=="'
wget -qO- http://127.0.0.1:2382/metrics | grep '^drax_server_has_leader 1'
echo "passed on $(uname -m)"
poweroff -f
