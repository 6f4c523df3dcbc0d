services:
  web:
    build: {target: dev}
    command: [serve, --reload]
    environment: {MODE: development}
    ports: ["80:80", "5678:5678"]
    volumes: [scratch:/uploads]
    depends_on:
      mail: {condition: service_started, restart: true}
    healthcheck: {test: [CMD, "true"]}
  mail:
    image: mailhog/mailhog
