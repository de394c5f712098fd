#!/bin/bash
# Replacements for the system commands that the operators' pages use (see machines.py). This file
# is linked under the name of each command. It acts only on the simulated machine in the directory
# $MACHINE, and fails on any use that it does not know.
set -eu
: "${MACHINE:?this command needs the prompt of a machine, such as m1#}"
pid=$MACHINE/run/pid ready=$MACHINE/run/ready log=$MACHINE/run/drax.log

# All loopback addresses are local here, so a node cannot tell which entry of `peer` is its own.
own_address() {
    grep '^peer' "$MACHINE/etc/drax/drax.conf" | grep -o "$MACHINE_IP:[0-9]*" ||
        echo "$MACHINE_IP:$MACHINE_PORT"
}

# Runs the command line of the real unit. The pid file exists for as long as the node runs.
launch() {
    [ ! -e "$pid" ] || return 0
    read -ra command < <(sed -n "/^ExecStart=/{s|.*/bin/||; s| /| $MACHINE/|g; p}" "$MACHINE_UNIT")
    : >"$pid"
    : >"$ready"
    (
        DRAX_ADDR=$(own_address) "${command[@]}" --ready-fd 3 3>"$ready" &
        echo $! >"$pid"
        wait $! || true
        rm "$pid"
    ) >>"$log" 2>&1 &
    while [ -e "$pid" ] && [ ! -s "$pid" ]; do sleep 0.01; done
}

# Waits until the node is ready, as systemd does for a unit with Type=notify.
start() {
    launch
    until [ -s "$ready" ]; do
        [ -e "$pid" ] || { cat "$log"; exit 1; }
        sleep 0.01
    done
}

# stop SIGNAL
stop() {
    [ ! -e "$pid" ] || kill "-$1" "$(<"$pid")"
    while [ -e "$pid" ]; do sleep 0.01; done
}

# Unlike systemd, this waits for the node's log line, which the pages tell the reader to do.
reload() {
    local before
    before=$(wc -l <"$log")
    kill -HUP "$(<"$pid")"
    until tail -n "+$((before + 1))" "$log" | grep -q ' node=.* server='; do sleep 0.01; done
}

# install_on NAME: runs "drax-cli bundle install -" on another machine. Every machine has all
# loopback addresses, so its node is told which one is its own, and listens only there.
install_on() {
    export MACHINE=${MACHINE%/*}/$1 MACHINE_IP=127.0.0.1${1#m}
    local config=$MACHINE/etc/drax/drax.conf
    grep -q '^addr' "$config" || echo "addr = $MACHINE_IP:$MACHINE_PORT" >>"$config"
    sed "s/0\.0\.0\.0:/$MACHINE_IP:/g" |
        drax-cli --timeout 1m bundle install - --config "$config" --service drax
}

# Does what drax-backup.service does with the variable COPY.
backup() {
    local copy
    copy=$(sed -n 's/^COPY=//p' "$MACHINE/etc/drax/backup.env")
    drax-cli --timeout 1m backup "$MACHINE/var/backups/drax" -- bash -ec "$copy" COPY >>"$log"
}

case "${0##*/} $*" in
# The package's single node is where no other node finds it.
"apt install --no-install-recommends ./drax-"*) MACHINE_PORT=$((MACHINE_PORT + 20)) start ;;
"ssh m"[1-9]" drax-cli bundle install -") install_on "$1" ;;
"systemctl start drax-backup") backup ;;
"systemctl start drax") start ;;
"systemctl enable --quiet --now --no-block drax"*) ;; # bundle install has started the node
"systemctl start --no-block drax") launch ;;
"systemctl stop drax" | "systemctl disable --quiet --now drax drax-backup.timer") stop TERM ;;
"systemctl restart drax") stop TERM; start ;;
"systemctl restart --no-block drax") stop TERM; launch ;;
"systemctl reload drax" | "systemctl reload-or-restart --no-block drax") reload ;;
"journalctl -u drax -o cat") cat "$log" ;;
"runuser -u drax -- "*) DRAX_ADDR=$(own_address) exec "${@:4}" ;;
"scp $MACHINE/"*" m"[1-9]":/"*) cp "$1" "$MACHINE/../${2/:/}" ;;
# Not a real command: the machine dies with its disk, and is reinstalled when it is next used.
"lose-machine ") stop KILL; mv "$MACHINE" "$MACHINE.lost.$$" ;;
*) echo "not simulated: ${0##*/} $*" >&2; exit 1 ;;
esac
