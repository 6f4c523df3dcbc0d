services:
  web:
    extends: {file: base/services.yaml, service: app}
    environment: {ROLE: web}
    cpus: 1.5
  worker:
    extends: web
    command: work --queue 'high priority' --name=a\ b ""
    environment: [ROLE=worker]
