# Clusters that answer as older systems did (docs/reference/dialects.md), one for each profile:
#
#   docker compose -f packaging/compose.dialects.yaml --profile sharded up
#
# Nodes begin without data, as those systems did, and keep what they have until `down`.
name: quorate-dialects

x-node: &node
  image: ${QUORATE_IMAGE:-quorate}
  build:
    context: ..
    dockerfile: packaging/Dockerfile

x-sharded: &sharded
  SHARD_COUNT: 2
  VIEW: "10.10.0.2:8090,10.10.0.3:8090,10.10.0.4:8090,10.10.0.5:8090,10.10.0.6:8090,10.10.0.7:8090"

x-partitioned: &partitioned
  K: 2
  VIEW: "10.0.0.20:8080,10.0.0.21:8080,10.0.0.22:8080,10.0.0.23:8080"

services:
  # JSON by key in two shards of three nodes. curl http://127.0.0.1:8082/view
  sharded1:
    <<: *node
    profiles: [sharded]
    environment: {<<: *sharded, SOCKET_ADDRESS: "10.10.0.2:8090"}
    networks: {sharded: {ipv4_address: 10.10.0.2}}
    ports: ["127.0.0.1:8082:8090"]
  sharded2:
    <<: *node
    profiles: [sharded]
    environment: {<<: *sharded, SOCKET_ADDRESS: "10.10.0.3:8090"}
    networks: {sharded: {ipv4_address: 10.10.0.3}}
    ports: ["127.0.0.1:8083:8090"]
  sharded3:
    <<: *node
    profiles: [sharded]
    environment: {<<: *sharded, SOCKET_ADDRESS: "10.10.0.4:8090"}
    networks: {sharded: {ipv4_address: 10.10.0.4}}
    ports: ["127.0.0.1:8084:8090"]
  sharded4:
    <<: *node
    profiles: [sharded]
    environment: {<<: *sharded, SOCKET_ADDRESS: "10.10.0.5:8090"}
    networks: {sharded: {ipv4_address: 10.10.0.5}}
    ports: ["127.0.0.1:8085:8090"]
  sharded5:
    <<: *node
    profiles: [sharded]
    environment: {<<: *sharded, SOCKET_ADDRESS: "10.10.0.6:8090"}
    networks: {sharded: {ipv4_address: 10.10.0.6}}
    ports: ["127.0.0.1:8086:8090"]
  sharded6:
    <<: *node
    profiles: [sharded]
    environment: {<<: *sharded, SOCKET_ADDRESS: "10.10.0.7:8090"}
    networks: {sharded: {ipv4_address: 10.10.0.7}}
    ports: ["127.0.0.1:8087:8090"]

  # Two partitions of two nodes. curl http://127.0.0.1:8080/kvs/get_all_partition_ids
  partitioned1:
    <<: *node
    profiles: [partitioned]
    environment: {<<: *partitioned, ip_port: "10.0.0.20:8080"}
    networks: {partitioned: {ipv4_address: 10.0.0.20}}
    ports: ["127.0.0.1:8080:8080"]
  partitioned2:
    <<: *node
    profiles: [partitioned]
    environment: {<<: *partitioned, ip_port: "10.0.0.21:8080"}
    networks: {partitioned: {ipv4_address: 10.0.0.21}}
    ports: ["127.0.0.1:8081:8080"]
  partitioned3:
    <<: *node
    profiles: [partitioned]
    environment: {<<: *partitioned, ip_port: "10.0.0.22:8080"}
    networks: {partitioned: {ipv4_address: 10.0.0.22}}
    ports: ["127.0.0.1:8082:8080"]
  partitioned4:
    <<: *node
    profiles: [partitioned]
    environment: {<<: *partitioned, ip_port: "10.0.0.23:8080"}
    networks: {partitioned: {ipv4_address: 10.0.0.23}}
    ports: ["127.0.0.1:8083:8080"]

  # Lists of strings by key. curl http://127.0.0.1:8080/admin/status
  raft-keys1:
    <<: *node
    profiles: [raft-keys]
    command: serve --profile raft-keys 8080 raft-keys1:6000 raft-keys2:6000 raft-keys3:6000
    ports: ["127.0.0.1:8080:8080"]
  raft-keys2:
    <<: *node
    profiles: [raft-keys]
    command: serve --profile raft-keys 8080 raft-keys2:6000 raft-keys1:6000 raft-keys3:6000
    ports: ["127.0.0.1:8081:8080"]
  raft-keys3:
    <<: *node
    profiles: [raft-keys]
    command: serve --profile raft-keys 8080 raft-keys3:6000 raft-keys1:6000 raft-keys2:6000
    ports: ["127.0.0.1:8082:8080"]

  # Thrift. The four find each other by ring-nodes.txt.
  ring0:
    <<: *node
    profiles: [ring]
    command: serve --profile ring 9000 /etc/quorate/nodes.txt
    volumes: ["./ring-nodes.txt:/etc/quorate/nodes.txt:ro"]
    ports: ["127.0.0.1:9000:9000"]
  ring1:
    <<: *node
    profiles: [ring]
    command: serve --profile ring 9001 /etc/quorate/nodes.txt
    volumes: ["./ring-nodes.txt:/etc/quorate/nodes.txt:ro"]
    ports: ["127.0.0.1:9001:9001"]
  ring2:
    <<: *node
    profiles: [ring]
    command: serve --profile ring 9002 /etc/quorate/nodes.txt
    volumes: ["./ring-nodes.txt:/etc/quorate/nodes.txt:ro"]
    ports: ["127.0.0.1:9002:9002"]
  ring3:
    <<: *node
    profiles: [ring]
    command: serve --profile ring 9003 /etc/quorate/nodes.txt
    volumes: ["./ring-nodes.txt:/etc/quorate/nodes.txt:ro"]
    ports: ["127.0.0.1:9003:9003"]

  # One container with three nodes, which fail and recover on request. Its token is
  # $QUORATE_TOKEN, or else the published one, which --insecure allows: so keep the port on loopback.
  replicas:
    <<: *node
    profiles: [replicas]
    command: serve --profile replicas --insecure
    environment: {QUORATE_TOKEN: "${QUORATE_TOKEN:-your_api_token_here}"}
    ports: ["127.0.0.1:5000:5000"]

networks:
  sharded:
    ipam: {config: [{subnet: 10.10.0.0/16}]}
  partitioned:
    ipam: {config: [{subnet: 10.0.0.0/16}]}
