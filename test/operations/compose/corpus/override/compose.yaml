services:
  web:
    build: ./web
    command: ["serve", "--production"]
    environment: [MODE=production, KEEP=1]
    ports: ["80:80"]
    volumes: [uploads:/uploads]
    depends_on: [cache]
    healthcheck: {test: [CMD, check], interval: 1m}
  cache:
    image: memcached:1.6
volumes: {uploads: , scratch: }
