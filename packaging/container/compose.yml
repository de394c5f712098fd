# Three Drax nodes on one machine, for development. See docs/reference/CONTAINERS.md. In this directory:
#
#   docker compose run --rm --entrypoint drax-cli drax1 key new /etc/drax/drax.key
#   docker compose up --wait
name: drax

x-node: &node
  image: drax:0.4.0
  restart: unless-stopped
  environment:
    DRAX_PEER: drax1:2380,drax2:2380,drax3:2380
    DRAX_KEY: /etc/drax/drax.key
  healthcheck: {test: [CMD, drax-cli, health], interval: 5s, start_period: 30s}
  read_only: true
  tmpfs: [/tmp]
  cap_drop: [ALL]

services:
  drax1:
    <<: *node
    hostname: drax1
    ports: ["127.0.0.1:2380:2380"]
    volumes: ["data1:/var/lib/drax", "secret:/etc/drax"]
  drax2:
    <<: *node
    hostname: drax2
    ports: ["127.0.0.1:2390:2380"]
    volumes: ["data2:/var/lib/drax", "secret:/etc/drax"]
  drax3:
    <<: *node
    hostname: drax3
    ports: ["127.0.0.1:2400:2380"]
    volumes: ["data3:/var/lib/drax", "secret:/etc/drax"]

volumes: {data1: {}, data2: {}, data3: {}, secret: {}}
