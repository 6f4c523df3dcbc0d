services:
  api:
    build: .
    ports: ["8080:3000"]
    environment:
      DATABASE_URL: postgres://postgres:shop@db/postgres
    depends_on:
      migrate: {condition: service_completed_successfully}
  migrate:
    build: .
    command: npm run migrate
    depends_on:
      db: {condition: service_healthy}
  db:
    image: postgres:16
    environment: [POSTGRES_PASSWORD=shop]
    volumes: ["db_data:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -U postgres
volumes:
  db_data:
