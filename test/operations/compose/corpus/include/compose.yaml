include:
  - infra/compose.yaml
services:
  app:
    image: app:1
    depends_on: [broker]
