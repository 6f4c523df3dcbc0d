services:
  app:
    build: !reset null
    ports: !override
      - "443:8443"
    environment:
      DEBUG: !reset
  db:
    ports: !reset []
  adminer: !reset null
