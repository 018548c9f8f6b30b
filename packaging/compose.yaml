# Three durable nodes: any one of them may fail. docs/guide/containers.md says more.
#
#   docker compose -f packaging/compose.yaml up --detach --wait
#   redis-cli -p 7483 set greeting hello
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
  # A cluster is founded only when all of these are empty. So if you add a node, list it here too,
  # and give it QUORATE_AUTO_JOIN.
  QUORATE_CLUSTER: node1:7482,node2:7482,node3:7482
  QUORATE_PEER: 0.0.0.0:7482
  QUORATE_LISTEN: 0.0.0.0:7480
  QUORATE_HTTP: 0.0.0.0:7481
  QUORATE_INSECURE: "true"
  # The three nodes together may use half of this machine's memory. If you give the containers
  # memory limits, remove the split: the share is then of each container's limit.
  QUORATE_MEMORY: 50%
  QUORATE_MEMORY_SPLIT: "3"

# Applications in other containers use node1:7483 and so on, and Redis Cluster clients node1:7484.
# Those on this machine come in by listeners of their own, so that they are told addresses that they
# can reach. For the same reason, the console in a browser is told the published HTTP ports.
services:
  node1:
    <<: *node
    environment:
      <<: *environment
      QUORATE_ADVERTISE: node1:7482
      QUORATE_LISTENER: >-
        name=standalone,listen=0.0.0.0:7483,mode=standalone,hello=redis
        name=host,listen=0.0.0.0:7479,advertise=127.0.0.1:7480
        name=host-standalone,listen=0.0.0.0:7478,advertise=127.0.0.1:7483,mode=standalone,hello=redis
        name=redis-cluster,listen=0.0.0.0:7484,mode=redis-cluster,hello=redis
        name=host-redis-cluster,listen=0.0.0.0:7477,advertise=127.0.0.1:7484,mode=redis-cluster,hello=redis
        name=http,published=127.0.0.1:7481
    ports: ["127.0.0.1:7480:7479", "127.0.0.1:7481:7481", "127.0.0.1:7483:7478", "127.0.0.1:7484:7477"]
    volumes: ["node1:/var/lib/quorate"]
  node2:
    <<: *node
    environment:
      <<: *environment
      QUORATE_ADVERTISE: node2:7482
      QUORATE_LISTENER: >-
        name=standalone,listen=0.0.0.0:7483,mode=standalone,hello=redis
        name=host,listen=0.0.0.0:7479,advertise=127.0.0.1:7490
        name=host-standalone,listen=0.0.0.0:7478,advertise=127.0.0.1:7493,mode=standalone,hello=redis
        name=redis-cluster,listen=0.0.0.0:7484,mode=redis-cluster,hello=redis
        name=host-redis-cluster,listen=0.0.0.0:7477,advertise=127.0.0.1:7494,mode=redis-cluster,hello=redis
        name=http,published=127.0.0.1:7491
    ports: ["127.0.0.1:7490:7479", "127.0.0.1:7491:7481", "127.0.0.1:7493:7478", "127.0.0.1:7494:7477"]
    volumes: ["node2:/var/lib/quorate"]
  node3:
    <<: *node
    environment:
      <<: *environment
      QUORATE_ADVERTISE: node3:7482
      QUORATE_LISTENER: >-
        name=standalone,listen=0.0.0.0:7483,mode=standalone,hello=redis
        name=host,listen=0.0.0.0:7479,advertise=127.0.0.1:7500
        name=host-standalone,listen=0.0.0.0:7478,advertise=127.0.0.1:7503,mode=standalone,hello=redis
        name=redis-cluster,listen=0.0.0.0:7484,mode=redis-cluster,hello=redis
        name=host-redis-cluster,listen=0.0.0.0:7477,advertise=127.0.0.1:7504,mode=redis-cluster,hello=redis
        name=http,published=127.0.0.1:7501
    ports: ["127.0.0.1:7500:7479", "127.0.0.1:7501:7481", "127.0.0.1:7503:7478", "127.0.0.1:7504:7477"]
    volumes: ["node3:/var/lib/quorate"]

volumes:
  node1:
  node2:
  node3:
