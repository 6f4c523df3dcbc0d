services:
  app:
    image: app:1
    depends_on:
      tracing: {condition: service_started, required: false}
  tracing:
    image: jaegertracing/all-in-one:1.57
    profiles: [tracing]
  adminer:
    image: adminer
    profiles: ["debug", "tools"]
