services:
  web:
    deploy:
      resources: {reservations: {cpus: "0.25"}}
    x-gantry:
      hosts: [shop.example.com, www.example.com/shop]
      tls: auto
      priority: production
      scale: {min: 2, cpu: 60%}
      release:
        steps: [{traffic: 10%, pause: 5m}, {replicas: 2}]
        gates: [{errorRate: {max: 1%, minRequests: 50}}]
  db:
    x-gantry:
      notify: [{on: [Failed], email: {to: [ops@example.com]}}]
      backup: {schedule: "0 2 * * *", retention: {daily: 7}}
