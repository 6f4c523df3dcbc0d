services:
  broker:
    image: rabbitmq:${RABBIT_TAG}
    hostname: rabbit1
    volumes: [queues:/var/lib/rabbitmq, ./logs:/var/log/rabbitmq]
volumes:
  queues:
