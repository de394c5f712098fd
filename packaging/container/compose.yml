# Three Drax nodes on one machine, for development. Before the first start, create their secrets in
# the volume "secret", as docs/reference/CONTAINERS.md describes.
name: drax

x-node: &node
  image: drax:0.11.0
  restart: unless-stopped
  environment:
    DRAX_PEER: drax1:2380,drax2:2380,drax3:2380
    DRAX_KEY: /etc/drax/drax.key
    DRAX_STOP_WAIT: "0" # for use with DRAX_VOTERS, because the volumes outlive the containers
    DRAX_ETCD: 0.0.0.0:2379
    DRAX_ETCD_CERT: /etc/drax/server-drax1.crt # has the names of all three nodes
    DRAX_ETCD_KEY: /etc/drax/server-drax1.key
    DRAX_ETCD_CA: /etc/drax/ca.crt
  healthcheck: {test: [CMD, drax-cli, health], interval: 5s, start_period: 30s}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

services:
  drax1:
    <<: *node
    hostname: drax1
    ports: ["127.0.0.1:2379:2379", "127.0.0.1:2380:2380"]
    volumes: ["data1:/var/lib/drax", "secret:/etc/drax"]
  drax2:
    <<: *node
    hostname: drax2
    ports: ["127.0.0.1:2389:2379", "127.0.0.1:2390:2380"]
    volumes: ["data2:/var/lib/drax", "secret:/etc/drax"]
  drax3:
    <<: *node
    hostname: drax3
    ports: ["127.0.0.1:2399:2379", "127.0.0.1:2400:2380"]
    volumes: ["data3:/var/lib/drax", "secret:/etc/drax"]

volumes: {data1: {}, data2: {}, data3: {}, secret: {}}
