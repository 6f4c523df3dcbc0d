---
services:
  model:
    build:
      dockerfile_inline: |
        FROM python:3.12
        RUN pip install torch
    entrypoint: []
    command: python serve.py
    network_mode: host
    deploy:
      resources:
        reservations:
          devices:
            - driver: nvidia
              count: 2
              capabilities: [gpu]
