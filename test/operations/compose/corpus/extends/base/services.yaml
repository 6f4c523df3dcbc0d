services:
  app:
    build: ./app
    mem_limit: 1g
    environment: [TZ=UTC, ROLE=none]
