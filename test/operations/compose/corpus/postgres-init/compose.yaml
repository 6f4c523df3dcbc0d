services:
  postgres:
    container_name: my_postgres
    image: postgres:${PG_VERSION:-16}-alpine
    shm_size: 128mb
    command: ["postgres", "-c", "max_connections=200"]
    volumes:
      - ./init.sql:/docker-entrypoint-initdb.d/init.sql
      - ./pgdata:/var/lib/postgresql/data
    healthcheck:
      test: [ "CMD-SHELL", "pg_isready -d $${POSTGRES_DB} -U $$POSTGRES_USER" ]
      interval: 10s
      start_period: 30s
      start_interval: 2s
