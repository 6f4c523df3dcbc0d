version: "3.9"
services:
  vote:
    image: example/vote:2
    deploy:
      replicas: ${REPLICAS:-3}
      update_config: {parallelism: 2, delay: 10s, order: start-first}
      restart_policy: {condition: on-failure}
      resources:
        limits: {cpus: '0.50', memory: 512M}
        reservations: {cpus: '0.25', memory: 128M}
  agent:
    image: example/agent:2
    deploy:
      mode: global
      placement:
        constraints: [node.role == manager]
