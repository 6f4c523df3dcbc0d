services:
  web:
    image: web:1
    ports: ["8080:3000"]
    healthcheck: {test: "true"}
    x-gantry:
      hosts: [shop.example.com]
      scale: {max: 3}
  db:
    image: db:1
    volumes: ["data:/data"]
volumes:
  data:
