# Each service shows one thing that Docker does at run time. test/e2e/one-node/compose-runtime.suite.ts checks them.
name: shop
x-busybox: &busybox {image: busybox, pull_policy: never, stop_grace_period: 0s}
services:
  seed:
    <<: *busybox
    command: sh -c 'echo row >> /db/rows'
    volumes: ["db:/db"]
  worker:
    <<: *busybox
    restart: "no"
    command: sleep 9999
    environment: [VERSION]
    volumes: ["db:/db"]
    depends_on: [seed]
    ulimits: {nofile: {soft: 100, hard: 200}, fsize: -1}
    tmpfs: /scratch:noexec
    group_add: [root, 77]
    extra_hosts: ["machine:host-gateway"]
  tunnel:
    <<: *busybox
    command: sh -c 'sleep 1; exec httpd -f -p 8000 -h /etc'
    healthcheck: {test: "wget -qO- http://127.0.0.1:8000/hostname"}
    networks: [default, back]
  client:
    <<: *busybox
    command: wget -qO- http://127.0.0.1:8000/hostname
    network_mode: service:tunnel
    depends_on:
      tunnel: {condition: service_healthy}
  sandbox:
    <<: *busybox
    command: sleep 9999
    network_mode: none
  db:
    <<: *busybox
    command: httpd -f -p 8000 -h /etc
    networks: [back]
    dns: 127.0.0.1
volumes:
  db:
networks:
  back: {internal: true}
