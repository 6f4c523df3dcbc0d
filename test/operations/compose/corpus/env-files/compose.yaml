services:
  app:
    image: app:1
    env_file:
      - ./default.env
      - path: ./local.env
        required: false
      - path: ./raw.env
        format: raw
