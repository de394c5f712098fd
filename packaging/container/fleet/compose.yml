# The example application as a fleet on one machine, for development. It needs the file drax.key,
# which uid or gid 900 must be able to read. See docs/FLEETS.md.
name: fleet

services:
  app: # the name in the setting `peer`
    image: app:1
    restart: unless-stopped
    scale: 3
    environment: [FLEET_EXISTS]
    ports: ["127.0.0.1::8080"]
    # Each container gets a volume of its own, and passes it on to the one that replaces it.
    volumes: [/srv, "./drax.key:/srv/drax.key:ro"]
    # So a voter need not wait for a replacement. SIGINT skips that wait, as `stop-wait 0` does.
    stop_signal: SIGINT
    healthcheck:
      test:
        - CMD
        - python
        - -c
        - import urllib.request; urllib.request.urlopen("http://127.0.0.1:8080/readyz")
      interval: 5s
      start_period: 30s
    read_only: true
    cap_drop: [ALL]
