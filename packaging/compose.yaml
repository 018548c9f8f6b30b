# Three durable nodes: any one of them may fail. docs/guide/containers.md says more.
#
#   docker compose -f packaging/compose.yaml up --detach --wait
#   redis-cli -p 7480 set greeting hello
#
# Whoever reaches the network of these containers can read and change everything (SECURITY.md); of
# this machine only loopback is opened.
name: quorate

x-node: &node
  image: ${QUORATE_IMAGE:-quorate}
  build:
    context: ..
    dockerfile: packaging/Dockerfile
  restart: unless-stopped

x-environment: &environment
  QUORATE_CLUSTER: node1:7482,node2:7482,node3:7482
  QUORATE_PEER: 0.0.0.0:7482
  QUORATE_LISTEN: 0.0.0.0:7480
  QUORATE_HTTP: 0.0.0.0:7481
  QUORATE_INSECURE: "true"

# Clients in other containers find node1:7480 and so on. Those on this machine come in by a listener
# of their own, so that a cluster-aware one is told addresses that it can reach.
services:
  node1:
    <<: *node
    environment:
      <<: *environment
      QUORATE_ADVERTISE: node1:7482
      QUORATE_LISTENER: name=host,listen=0.0.0.0:7479,advertise=127.0.0.1:7480
    ports: ["127.0.0.1:7480:7479", "127.0.0.1:7481:7481"]
    volumes: ["node1:/var/lib/quorate"]
  node2:
    <<: *node
    environment:
      <<: *environment
      QUORATE_ADVERTISE: node2:7482
      QUORATE_LISTENER: name=host,listen=0.0.0.0:7479,advertise=127.0.0.1:7490
    ports: ["127.0.0.1:7490:7479", "127.0.0.1:7491:7481"]
    volumes: ["node2:/var/lib/quorate"]
  node3:
    <<: *node
    environment:
      <<: *environment
      QUORATE_ADVERTISE: node3:7482
      QUORATE_LISTENER: name=host,listen=0.0.0.0:7479,advertise=127.0.0.1:7500
    ports: ["127.0.0.1:7500:7479", "127.0.0.1:7501:7481"]
    volumes: ["node3:/var/lib/quorate"]

volumes:
  node1:
  node2:
  node3:
