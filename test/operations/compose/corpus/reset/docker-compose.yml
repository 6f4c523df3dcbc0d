services:
  app:
    image: app:1
    build: .
    ports: ["8080:80"]
    environment: {DEBUG: "1", LANG: C}
  db:
    image: postgres:16
    ports: ["5432:5432"]
  adminer:
    image: adminer
