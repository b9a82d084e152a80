# Three nodes, each with a volume of its own: docker compose --file deploy/compose.yaml up
# They find each other by name. Ports 4001, 4003 and 4005 of this machine lead to them.
# Clients need a token, such as the one from quolite key -admin (docs/deploying.md).
x-node: &node
  image: quolite
  command: [-bootstrap-expect=3, "-join=quolite1:4002,quolite2:4002,quolite3:4002"]
  environment:
    QUOLITE_CLUSTER_KEY: ${QUOLITE_CLUSTER_KEY:?set it to the output of docker run --rm quolite quolite key}
  restart: unless-stopped
  # Time to finish requests and, with -replicate, to upload the last changes (-replicate-stop-timeout).
  stop_grace_period: 40s

services:
  quolite1:
    <<: *node
    hostname: quolite1
    ports: ["127.0.0.1:4001:4001"]
    volumes: [quolite1:/rqlite/file]
  quolite2:
    <<: *node
    hostname: quolite2
    ports: ["127.0.0.1:4003:4001"]
    volumes: [quolite2:/rqlite/file]
  quolite3:
    <<: *node
    hostname: quolite3
    ports: ["127.0.0.1:4005:4001"]
    volumes: [quolite3:/rqlite/file]

volumes:
  quolite1:
  quolite2:
  quolite3:
